package faults_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	client "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

var soak = flag.Duration("soak", 0, "duration of TestSoakPods (at least three minutes)")

// A soakKind describes five identical jobs that fire every second.
type soakKind struct {
	name    string
	payload map[string]any
	job     core.Job // the job's other fields
	trouble bool     // whether belfry doctor must report these jobs
}

// soakKinds returns jobs that behave and misbehave as real programs do. The argument is the address
// of a server that never responds.
func soakKinds(silent string) []soakKind {
	script := func(text string) map[string]any { return map[string]any{"argv": []string{text}, "shell": true} }
	const much = `head -c 20000 /dev/zero | tr '\0' x; `
	return []soakKind{
		{name: "prints", payload: script(much + `exit 0`)},
		{name: "fails", payload: script(much + `exit 1`), trouble: true},
		{name: "retries", payload: script(much + `[ "$BELFRY_ATTEMPT" = 2 ]`), job: core.Job{Retry: core.Retry{Max: 1, Delay: 100 * time.Millisecond}}},
		{name: "hangs", payload: script(`exec sleep 100000`), trouble: true},
		{name: "waits", payload: map[string]any{"url": "http://" + silent}, job: core.Job{Handler: "http"}, trouble: true},
		{name: "times-out", payload: script(`trap "" TERM; sleep 100000 & wait; wait`), job: core.Job{Timeout: time.Second}, trouble: true},
		{name: "forks", payload: script(`for i in 1 2 3 4; do sleep 0.$i >/dev/null 2>&1 & done`)},
		{name: "leaves", payload: script(`sleep 1.5 &`)},
		{name: "missing", payload: map[string]any{"argv": []string{"true"}, "dir": "/belfry/no/such"}, trouble: true},
		{name: "logs", payload: map[string]any{"message": "hello"}, job: core.Job{Handler: "log"}},
	}
}

const soakJobs = 5 // jobs of each kind

// A soakSample is the resource usage at one moment.
type soakSample struct {
	memory  []int // memory of each pod, in KiB
	store   int   // size of the Redis data set, in KiB
	zombies []string
}

// TestSoakPods runs misbehaving programs on two pods and checks for leaks of memory, storage and
// processes. The -soak flag sets its duration. Run it with "make soak-pods".
func TestSoakPods(t *testing.T) {
	if *soak == 0 {
		t.Skip("this test takes minutes; run it with: make soak-pods")
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	bin, r := proctest.BuildBelfry(t), proctest.StartRedis(t)
	t.Setenv("GOGC", "50") // makes the pods collect garbage early, so that their memory reflects live data
	pods := []*proctest.Pod{
		proctest.StartPodAsInit(t, bin, "a", "--backend", r.URL(""), "--log-level", "error", "--drain", "1s"),
		proctest.StartPodAsInit(t, bin, "b", "--backend", r.URL(""), "--log-level", "error", "--drain", "1s"),
	}
	store, err := redis.Open(t.Context(), r.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	c, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	kinds := soakKinds(silent.Addr().String())
	for i := range kinds {
		for n := range soakJobs {
			job := kinds[i].job
			job.ID = fmt.Sprintf("%s-%d", kinds[i].name, n)
			job.Schedule, job.Payload = core.Every(time.Second), core.JSON(kinds[i].payload)
			if job.Handler == "" {
				job.Handler = "exec"
			}
			if err := c.Put(t.Context(), job); err != nil {
				t.Fatal(err)
			}
		}
	}
	samples := soakSamples(t, r, pods, time.Now().Add(max(*soak, 3*time.Minute)))
	checkNoGrowth(t, samples)
	soakDiagnosis(t, bin, r.URL(""), kinds)
	runs := uint64(0)
	for js, err := range c.Jobs(t.Context(), core.JobQuery{}) {
		if err != nil {
			t.Fatal(err)
		}
		if !js.Counts.Balanced() {
			t.Errorf("%s: %+v", js.ID, js.Counts)
		}
		runs += js.Counts.Succeeded + js.Counts.Failed + js.Counts.TimedOut
	}
	first, last := samples[0], samples[len(samples)-1]
	t.Logf("%d runs in %v; the store has %d KiB, and had %d at first", runs, *soak, last.store, first.store)
	for _, p := range pods {
		p.Interrupt()
	}
	for _, p := range pods {
		p.Exit(1, waitfor.Limit) // the drain timed out and cancelled the hanging runs
	}
}

// soakSamples samples the pods and the store every five seconds until end. It fails the test if the
// same zombie process appears in two consecutive samples.
func soakSamples(t *testing.T, r *proctest.Redis, pods []*proctest.Pod, end time.Time) []soakSample {
	t.Helper()
	tick := time.NewTicker(5 * time.Second)
	defer tick.Stop()
	var samples []soakSample
	for time.Now().Before(end) {
		<-tick.C
		s := soakSample{store: storeSize(t, r)}
		for _, p := range pods {
			if !p.Running() {
				t.Fatalf("pod %s has ended", p.Name)
			}
			s.memory = append(s.memory, p.Memory())
			s.zombies = append(s.zombies, p.Zombies()...)
		}
		if len(samples) > 0 {
			for _, z := range samples[len(samples)-1].zombies {
				if slices.Contains(s.zombies, z) {
					t.Errorf("zombie process %s was not reaped", z)
				}
			}
		}
		samples = append(samples, s)
	}
	return samples
}

// storeSize returns the size of the Redis data set in KiB.
func storeSize(t *testing.T, r *proctest.Redis) int {
	t.Helper()
	c := client.NewClient(&client.Options{Addr: r.Addr, DisableIdentity: true, Protocol: 2})
	defer c.Close()
	info, err := c.Info(t.Context(), "memory").Result()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(info) {
		if n, ok := strings.CutPrefix(strings.TrimSpace(line), "used_memory_dataset:"); ok {
			bytes, err := strconv.Atoi(n)
			if err != nil {
				t.Fatal(err)
			}
			return bytes >> 10
		}
	}
	t.Fatal("INFO memory has no used_memory_dataset field")
	return 0
}

// soakStore is the maximum size of the store in KiB. It allows five outcomes with 16 KiB of output
// for each job, plus summaries of the latest 10,000 failures. The store takes ten minutes to reach
// that size.
const soakStore = 10*soakJobs*5*18 + 10_000

// checkNoGrowth checks that the pods' memory in the last third of the test is at most 20% higher
// than in the middle third. It also checks the final size of the store.
func checkNoGrowth(t *testing.T, samples []soakSample) {
	t.Helper()
	third := len(samples) / 3
	for i := range samples[0].memory {
		var medians []int
		for n := range 3 {
			var all []int
			for _, s := range samples[n*third : (n+1)*third] {
				all = append(all, s.memory[i])
			}
			slices.Sort(all)
			medians = append(medians, all[len(all)/2])
		}
		t.Logf("memory of pod %d: %d KiB, %d and %d in each third of the time", i, medians[0], medians[1], medians[2])
		if medians[2] > medians[1]+medians[1]/5 {
			t.Error("the pod's memory keeps growing")
		}
	}
	if last := samples[len(samples)-1].store; last > soakStore {
		t.Errorf("the store has %d KiB, more than %d", last, soakStore)
	}
}

// soakDiagnosis checks that belfry doctor reports exactly the jobs that have problems.
func soakDiagnosis(t *testing.T, bin, url string, kinds []soakKind) {
	t.Helper()
	out, err := exec.Command(bin, "doctor", "--backend", url, "--output", "json").Output()
	if _, found := errors.AsType[*exec.ExitError](err); err != nil && !found { // doctor exits with a non-zero code when it finds problems
		t.Fatal(err)
	}
	var d struct {
		Findings []struct {
			Problem string   `json:"problem"`
			Remedy  string   `json:"remedy"`
			Jobs    []string `json:"jobs"`
		} `json:"findings"`
	}
	if err := json.Unmarshal(out, &d); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	named := map[string]bool{}
	for _, f := range d.Findings {
		t.Logf("doctor: %s; %s", f.Problem, f.Remedy)
		for _, id := range f.Jobs {
			named[id] = f.Remedy != ""
		}
	}
	for i := range kinds {
		for n := range soakJobs {
			if id := fmt.Sprintf("%s-%d", kinds[i].name, n); named[id] != kinds[i].trouble {
				t.Errorf("belfry doctor names %s: %v", id, named[id])
			}
		}
	}
}
