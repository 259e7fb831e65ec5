package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/evidence"
)

// measured runs the benchmark with args and returns its decoded JSON output.
func measured(t *testing.T, args ...string) *figure.File {
	t.Helper()
	o, err := parse(append(args, "-output", "json"), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	var text bytes.Buffer
	if err := measure(t.Context(), o, &text, t.Output()); err != nil {
		t.Fatal(err)
	}
	file, err := figure.Read(&text)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// TestPeers runs every peer against a real server. It checks that the jobs ran, that the
// figures are valid and that they agree with the execution log. It tolerates late, missing and
// duplicate executions.
func TestPeers(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers and takes 10 seconds per peer")
	}
	for _, p := range peers() {
		if p.run == nil {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			require(t, p.store)
			// On a busy machine, a peer can start so late that it runs nothing in a short measurement.
			for _, seconds := range []int{2, 8, 32} {
				if checkPeer(t, p.name, seconds) > 0 {
					return
				}
			}
			t.Error("the peer ran no job")
		})
	}
}

// checkPeer measures a peer for the given time after an equally long warm-up, and checks the
// figures. It returns the number of executions.
func checkPeer(t *testing.T, name string, seconds int) float64 {
	t.Helper()
	dir, length := t.TempDir(), fmt.Sprint(seconds, "s")
	file := measured(t, "-peer", name, "-pods", "2", "-jobs", "20", "-for", length, "-warmup", length, "-evidence", dir)
	if len(file.Figures) != 1 || file.Figures[0].Failed != "" {
		t.Fatalf("figures: %+v", file.Figures)
	}
	x := file.Figures[0]
	if x.Subject.Name != name || x.Subject.Version == "" || x.Part != figure.Base {
		t.Errorf("subject %+v, part %s", x.Subject, x.Part)
	}
	if x.Measures[figure.Expected] != float64(20*seconds) || x.Measures[figure.Unexpected] != 0 {
		t.Errorf("measures: %v", x.Measures)
	}
	compareWithEvidence(t, filepath.Join(dir, name+"-base-20-boundary-1"), x.Measures)
	return x.Measures[figure.Executions]
}

func hasTasks(name string) bool { return name == "asynq" || name == "river" }

// measuredTasks runs the task benchmark on the named peer and returns its figure.
func measuredTasks(t *testing.T, name string) figure.Figure {
	t.Helper()
	x := measured(t, "-peer", name, "-pods", "2", "-jobs", "50", "-for", "1s", "-warmup", "0s", "-tasks", "200").Figures[0]
	if x.Part != figure.Tasks || x.Failed != "" || (x.LeftOut == "") != hasTasks(name) {
		t.Fatalf("got %+v", x)
	}
	return x
}

// TestOneOffTasks runs the task benchmark on asynq and River.
func TestOneOffTasks(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}
	for _, p := range peers() {
		if !hasTasks(p.name) {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			require(t, p.store)
			m := measuredTasks(t, p.name).Measures
			if m[figure.Executions] != 250 || m[figure.Missing]+m[figure.Unexpected] != 0 || m[figure.TasksLater] == 0 || m[figure.TasksNow] == 0 {
				t.Errorf("measures: %v", m)
			}
		})
	}
}

// TestDrain checks that each peer with named task workloads runs a whole backlog.
func TestDrain(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}
	for _, p := range peers() {
		if !slices.Contains(p.taskLoads, "drain") {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			require(t, p.store)
			x := measured(t, "-peer", p.name, "-pods", "2", "-tasks", "200", "-task-workload", "drain").Figures[0]
			if x.Measures[figure.Executions]-x.Measures[figure.Duplicates] != 200 {
				t.Errorf("got %+v", x)
			}
		})
	}
}

// TestDurableRedis checks that a peer gets the Redis server that its name selects.
func TestDurableRedis(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}
	require(t, redis)
	s := measured(t, "-peer", "asynq@redis-always", "-pods", "1", "-tasks", "20", "-task-workload", "enqueue").Figures[0].Subject
	if s.String() != "asynq, redis-always" || !slices.Contains(s.Settings, figure.Fact{Name: "appendfsync", Value: "always"}) {
		t.Errorf("got %+v", s)
	}
}

// TestPeersWithoutTasks checks that the task benchmark leaves out the peers that have no tasks.
func TestPeersWithoutTasks(t *testing.T) {
	for _, p := range peers() {
		if !hasTasks(p.name) {
			t.Run(p.name, func(t *testing.T) { measuredTasks(t, p.name) })
		}
	}
}

// require skips the test if its server is not installed. It fails the test instead if
// BELFRY_REQUIRE lists the server.
func require(t *testing.T, k storeKind) {
	t.Helper()
	var err error
	switch k {
	case redis:
		_, err = exec.LookPath("redis-server")
	case postgres:
		_, err = postgresBinaries()
	case temporal:
		_, err = exec.LookPath("temporal")
	case jetStream:
		_, err = exec.LookPath("nats-server")
	case noStore:
	}
	if err == nil {
		return
	}
	if slices.Contains(strings.Split(os.Getenv("BELFRY_REQUIRE"), ","), string(k)) {
		t.Fatal(err)
	}
	t.Skipf("NOT TESTED: %v (BELFRY_REQUIRE=%s makes this a failure)", err, k)
}

func compareWithEvidence(t *testing.T, dir string, m figure.Measures) {
	t.Helper()
	found, err := evidence.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	triggers := map[string]int{}
	twice := 0
	for _, x := range found.Executions {
		key := x.Job + "@" + x.Fire.String()
		if triggers[key]++; triggers[key] > 1 {
			twice++
		}
	}
	if n := len(found.Executions); float64(n) != m[figure.Executions] {
		t.Errorf("%d executions, figures say %v", n, m[figure.Executions])
	}
	if float64(twice) != m[figure.Duplicates] {
		t.Errorf("%d twice, figures say %v", twice, m[figure.Duplicates])
	}
	if missing := m[figure.Expected] - float64(len(triggers)); missing != m[figure.Missing] {
		t.Errorf("%v missing, figures say %v", missing, m[figure.Missing])
	}
}

// TestUnsupportedWorkload checks that a workload that a peer does not support is marked as left
// out, not as failed.
func TestUnsupportedWorkload(t *testing.T) {
	file := measured(t, "-peer", "asynq", "-arrival", "spread")
	if len(file.Figures) != 1 || !strings.Contains(file.Figures[0].LeftOut, "use -arrival boundary") || !file.Figures[0].Unsupported || file.Figures[0].Failed != "" {
		t.Errorf("figures: %+v", file.Figures)
	}
}

func TestParseRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"-peer chronos":          `peer: "chronos" is not known`,
		"-peer river@redis":      `river cannot run on "redis"`,
		"-peer asynq@etcd":       `asynq cannot run on "etcd"`,
		"-output xml":            `output: "xml" is not known`,
		"-repeat 0":              "repeat: 0 is out of range",
		"-pods 0":                "pods: 0 is out of range",
		"-jobs 1000,0":           "jobs: 0 is out of range",
		"-jobs many":             `jobs: "many" is not a number`,
		"-arrival late":          `arrival: "late" is not known`,
		"-tasks -1":              "tasks: -1 is out of range",
		"-tasks 9 -find-ceiling": "tasks: cannot be combined",
		"gocron":                 `unexpected argument "gocron"`,
	} {
		if _, err := parse(strings.Fields(args), t.Output()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}

// TestExperiments checks that each arrival pattern gets a base experiment and that several job counts
// add a sweep.
func TestExperiments(t *testing.T) {
	for args, want := range map[string]string{
		"":                            "base 1000 false 4",
		"-arrival both":               "base 1000 false 4, base 1000 true 4",
		"-jobs 10,20":                 "base 10 false 4, rate 10 false 4, rate 20 false 4",
		"-find-ceiling":               "ceiling 1000 false 4",
		"-peer go-quartz":             "base 1000 false 1",
		"-peer river -arrival spread": "base 1000 true 4",
	} {
		o, err := parse(strings.Fields(args), t.Output())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range o.experiments(&o.peers[0]) {
			got = append(got, fmt.Sprint(e.Part, " ", e.Workload.Jobs, " ", e.Workload.Spread, " ", e.Workload.Pods))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %v, want %s", args, got, want)
		}
	}
}

// TestReadme checks that README.md has a table row for every peer.
func TestReadme(t *testing.T) {
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range peerNames() {
		if !strings.Contains(string(page), "| `"+name+"` |") {
			t.Errorf("README.md has no table row for %s", name)
		}
	}
}

// TestWithoutServer checks that a peer is left out without an error if its server is not installed.
func TestWithoutServer(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	file := measured(t, "-peer", "gocron", "-find-ceiling")
	if len(file.Figures) != 1 || !strings.Contains(file.Figures[0].LeftOut, "redis-server") {
		t.Errorf("got %+v", file)
	}
	file = measured(t, "-peer", "nats", "-tasks", "1", "-task-workload", "drain")
	if !strings.Contains(file.Figures[0].LeftOut, "nats-server") {
		t.Errorf("got %+v", file)
	}
}
