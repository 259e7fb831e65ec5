package faults_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_RulesOutliveKills checks that concurrency groups, downstream jobs, every-pod jobs and
// a frequently edited calendar keep working while pods are killed.
func TestRelease_RulesOutliveKills(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the binary is built first")
	}
	bin := proctest.BuildBelfry(t)
	const pods = 3
	for name, start := range map[string]func(t *testing.T) testBackend{
		"redis": func(t *testing.T) testBackend { t.Helper(); return newRedisBackend(t, pods, "") },
		"etcd":  func(t *testing.T) testBackend { t.Helper(); return newEtcdBackend(t, pods, &etcdNeeds{}, "") },
		"raft":  func(t *testing.T) testBackend { t.Helper(); return newRaftBackend(t, pods, &raftNeeds{}, "") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &rulesRun{t: t, bin: bin, backend: start(t), alone: filepath.Join(t.TempDir(), "alone")}
			for i := range pods {
				r.pods = append(r.pods, r.start(i))
			}
			store := connect(t, r.backend)
			defer store.Close()
			var err error
			if r.client, err = core.New(store, nil); err != nil {
				t.Fatal(err)
			}
			r.play()
		})
	}
}

// aloneProgram runs in the concurrency group. If another such program is still running, it appends
// the PIDs of both programs' pods to a second file.
const aloneProgram = `if read -r program pod 2>/dev/null < "$1" && kill -0 "$program" 2>/dev/null; then echo "$pod $PPID" >> "$1.twice"; fi
echo "$$ $PPID" > "$1"; sleep 0.2; rm -f "$1"`

// A rulesRun is the state of TestRelease_RulesOutliveKills on one backend.
type rulesRun struct {
	t       *testing.T
	bin     string
	backend testBackend
	client  *core.Scheduler
	pods    []*proctest.Pod
	killed  []*proctest.Pod
	alone   string // file with the PIDs of the program that holds the group's only slot and of its pod
}

func (r *rulesRun) start(i int) *proctest.Pod {
	r.t.Helper()
	return r.backend.start(i, r.bin, fmt.Sprintf("pod-%d", i), []string{"--session-ttl", "5s", "--log-format", "json"})
}

// play runs the jobs, kills the holder of the group's slot twice and checks the results.
func (r *rulesRun) play() {
	ctx := r.t.Context()
	waitfor.Condition(r.t, "all pods have joined and compared their clocks", func() bool {
		pods, err := r.client.Pods(ctx)
		return err == nil && len(pods) == len(r.pods) && !slices.ContainsFunc(pods, func(p core.Pod) bool { return p.ClockOff })
	})
	r.calendar(false)
	jobs := r.jobs()
	waitfor.Success(r.t, "the jobs are stored", func() error { return r.client.Put(ctx, jobs...) })
	r.awaitRuns()
	for range 2 {
		r.whileExcluded(r.killHolder)
		for range 3 {
			r.whileExcluded(func() {})
		}
		r.awaitRuns()
	}
	pauseJobs(r.t, r.client, slices.DeleteFunc(jobs, func(j core.Job) bool { return j.ID == "second" }))
	ended := map[string]core.JobStatus{}
	waitfor.Success(r.t, "all triggers have their outcomes", func() error {
		all, err := settledJobs(ctx, r.client)
		for _, js := range all {
			ended[js.ID] = js
		}
		if up, down := ended["first"].Counts.Succeeded, ended["second"].Counts.Fires; up != down {
			return errors.Join(err, fmt.Errorf("%d successes have triggered %d downstream runs", up, down))
		}
		return err
	})
	r.checkResults(ended)
}

// awaitJob waits until the job's status satisfies ok, and returns that status.
func (r *rulesRun) awaitJob(id, description string, ok func(*core.JobStatus) bool) (js core.JobStatus) {
	r.t.Helper()
	waitfor.Success(r.t, id+" "+description, func() (err error) {
		if js, err = r.client.Job(r.t.Context(), id); err == nil && !ok(&js) {
			return fmt.Errorf("the next fire time is %v, and the counts are %+v", js.Next, js.Counts)
		}
		return err
	})
	return js
}

// awaitRuns waits until every job has succeeded again, and one fire time of the every-pod job has
// succeeded on all pods.
func (r *rulesRun) awaitRuns() {
	r.t.Helper()
	since := time.Now()
	for _, j := range r.jobs() {
		r.awaitJob(j.ID, "succeeds again", func(js *core.JobStatus) bool {
			return slices.ContainsFunc(js.Recent, func(o core.Outcome) bool { return o.Kind == core.Succeeded && o.Fire.After(since) })
		})
	}
	r.awaitJob("everywhere", "succeeds on every pod", func(js *core.JobStatus) bool {
		successes := map[time.Time]int{}
		for _, o := range js.Recent {
			if o.Kind == core.Succeeded && o.Nominal.After(since) {
				successes[o.Nominal]++
			}
		}
		return slices.Contains(slices.Collect(maps.Values(successes)), len(r.pods))
	})
}

// whileExcluded calls do while the current date is excluded, and checks that the job with that
// calendar does not fire meanwhile.
func (r *rulesRun) whileExcluded(do func()) {
	r.t.Helper()
	resting := func(js *core.JobStatus) bool { return time.Until(js.Next) > time.Hour }
	r.calendar(true)
	before := r.awaitJob("workday", "skips the excluded dates", resting).Counts.Fires
	do()
	<-time.After(500 * time.Millisecond) // two fire times pass
	if after := r.awaitJob("workday", "still skips the excluded dates", resting).Counts.Fires; after != before {
		r.t.Errorf("a job fired %d times on an excluded date", after-before)
	}
	r.calendar(false)
	r.awaitJob("workday", "fires again", func(js *core.JobStatus) bool { return js.Counts.Fires > before })
}

// jobs returns the test's jobs, which fire until they are paused.
func (r *rulesRun) jobs() []core.Job {
	one := core.Job{Keep: core.MaxSlots, Handler: "exec"}
	program := func(text string) core.Payload {
		return core.JSON(map[string]any{"shell": true, "argv": []string{text, r.alone}})
	}
	first, second, everywhere, workday := one, one, one, one
	first.ID, first.Schedule, first.Payload, first.OnSuccess = "first", core.Every(500*time.Millisecond), program("true"), []string{"second"}
	second.ID, second.Schedule, second.Payload, second.Overlap = "second", core.Manual(), program("true"), core.OverlapAllow
	everywhere.ID, everywhere.Schedule, everywhere.Payload, everywhere.EveryPod = "everywhere", core.Every(time.Second), program("true"), "all"
	workday.ID, workday.Schedule, workday.Payload, workday.DaysOff = "workday", core.Every(250*time.Millisecond), program("true"), []string{"off"}
	all := []core.Job{first, second, everywhere, workday}
	for i := range 3 {
		j := one
		j.ID, j.Schedule, j.Group, j.GroupLimit = fmt.Sprintf("alone/%d", i), core.Every(time.Second), "one", 1
		j.Payload = program(aloneProgram)
		all = append(all, j)
	}
	return all
}

// calendar excludes today and tomorrow if off is true, and clears the excluded dates otherwise.
func (r *rulesRun) calendar(off bool) { //nolint:revive // the flag selects one of two calendars
	r.t.Helper()
	c := core.Calendar{Name: "off"}
	if off {
		today := core.DayOf(time.Now().UTC().Date())
		c.Days = []core.DayOff{{Day: today, Last: today + 1}}
	}
	waitfor.Success(r.t, "the calendar is stored", func() error {
		_, err := r.client.PutCalendar(r.t.Context(), c)
		return err
	})
}

// killHolder kills and restarts the pod that holds the group's slot.
func (r *rulesRun) killHolder() {
	r.t.Helper()
	holder := -1
	waitfor.Condition(r.t, "a pod holds the group's slot", func() bool {
		if g, err := r.client.Group(r.t.Context(), "one"); err == nil && len(g.Places) > 0 {
			holder = slices.IndexFunc(r.pods, func(p *proctest.Pod) bool { return p.Name == g.Places[0].Pod })
		}
		return holder >= 0
	})
	r.pods[holder].Kill()
	r.killed = append(r.killed, r.pods[holder])
	r.pods[holder] = r.start(holder)
}

// checkGroupLimit fails the test if programs in the concurrency group overlapped.
func (r *rulesRun) checkGroupLimit() {
	r.t.Helper()
	var lapsed []string
	for _, p := range slices.Concat(r.pods, r.killed) {
		if n := len(lostSessions(p)); n > 0 {
			lapsed = append(lapsed, strconv.Itoa(p.Pid()))
			timing.Reportf(r.t, "%s lost %d sessions, ABOVE the target of 0", p.Name, n)
		}
	}
	overlaps, err := os.ReadFile(r.alone + ".twice")
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		r.t.Fatal(err)
	}
	if n := forbiddenOverlaps(string(overlaps), lapsed); n > 0 {
		r.t.Errorf("%d runs overlapped with another in a concurrency group with a limit of one", n)
	}
}

// forbiddenOverlaps counts the overlaps that aloneProgram has logged, except for those that involve
// a pod whose PID is in lapsed. A pod that loses its session also loses its slot, but its program
// continues.
func forbiddenOverlaps(overlaps string, lapsed []string) int {
	n := 0
	for overlap := range strings.Lines(overlaps) {
		if !slices.ContainsFunc(strings.Fields(overlap), func(pod string) bool { return slices.Contains(lapsed, pod) }) {
			n++
		}
	}
	return n
}

// TestForbiddenOverlaps checks that a lost session excuses only the overlaps of its own pod.
func TestForbiddenOverlaps(t *testing.T) {
	for overlaps, want := range map[string]int{"": 0, "10 20\n": 0, "20 10\n": 0, "20 30\n": 1, "100 100\n": 1, "10 20\n20 30\n": 1} {
		if got := forbiddenOverlaps(overlaps, []string{"10"}); got != want {
			t.Errorf("%q: got %d, want %d", overlaps, got, want)
		}
	}
}

func (r *rulesRun) checkResults(ended map[string]core.JobStatus) {
	r.t.Helper()
	r.checkGroupLimit()
	for id, js := range ended {
		if !js.Counts.Balanced() || js.Counts.Succeeded == 0 {
			r.t.Errorf("%s: %+v", id, js.Counts)
		}
	}
	pods := map[time.Time]map[string]bool{}
	for _, o := range ended["everywhere"].Recent {
		if pods[o.Nominal] == nil {
			pods[o.Nominal] = map[string]bool{}
		}
		if pods[o.Nominal][o.Session] {
			r.t.Errorf("%v ran twice on one pod", o.Nominal)
		}
		pods[o.Nominal][o.Session] = true
	}
	short := 0
	for _, on := range pods {
		if len(on) < len(r.pods)-1 {
			short++
		}
	}
	timing.Reportf(r.t, "%d of %d fire times of the every-pod job missed more than one pod", short, len(pods))
}
