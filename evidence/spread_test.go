package evidence

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

// A workload describes a test run in which all pods but one, and any further idle pods, share the triggers.
type workload struct {
	pods, jobs    int
	every, length time.Duration
	moreIdle      []time.Duration // like idleOpened, for each further idle pod
	idleOpened    time.Duration   // when the idle pod started, relative to just before the first fire time
}

// log returns the execution log of the workload.
func (w workload) log() *Evidence {
	run := Run{ID: "r1", Started: base.Add(-2 * time.Second)}
	ev := &Evidence{Idle: []IdleFile{{File: "idle-s9.jsonl", Opened: base.Add(w.idleOpened - time.Millisecond)}}}
	for i, opened := range w.moreIdle {
		ev.Idle = append(ev.Idle, IdleFile{File: fmt.Sprintf("idle%d-s%[1]d.jsonl", i), Opened: base.Add(opened - time.Millisecond)})
	}
	for i := range w.jobs {
		job := Job{Job: fmt.Sprint("job-", i), Schedule: core.Every(w.every).String(), From: base, To: base.Add(w.length - time.Millisecond), Attempts: 1}
		run.Jobs = append(run.Jobs, job)
		for fire := job.From; !fire.After(job.To); fire = fire.Add(w.every) {
			n := len(ev.Executions)
			pod := fmt.Sprint("p", n%(w.pods-len(ev.Idle)))
			ev.Executions = append(ev.Executions, Record{
				File: pod + ".jsonl", Line: n + 1,
				Job: job.Job, Fire: fire, Start: fire, End: fire, Pod: pod, Session: "s-" + pod, Attempt: 1, Token: uint64(n + 1),
			})
		}
	}
	ev.Runs = []Run{run}
	return ev
}

// fourPodTest is the workload of compose/jobs.yaml and of the default demo, with at least one
// pod idle.
func fourPodTest(moreIdle ...time.Duration) workload {
	return workload{pods: 4, jobs: 5, every: period, length: 30 * time.Second, moreIdle: moreIdle}
}

func TestIdlePod(t *testing.T) {
	const second = time.Second
	for name, c := range map[string]struct {
		workload workload
		fails    bool
	}{
		"one idle pod in the four-pod test": {fourPodTest(), false},
		"two idle pods":                     {fourPodTest(0), true},
		"the second idle pod started late":  {fourPodTest(20 * second), false},
		"a third idle pod started late":     {fourPodTest(0, 29*second), true},
		"just too few for 4 pods":           {workload{pods: 4, jobs: 1, every: second, length: 52 * second}, false},
		"just enough for 4 pods":            {workload{pods: 4, jobs: 1, every: second, length: 53 * second}, true},
		"7 triggers for each of 64 pods":    {workload{pods: 64, jobs: 1, every: second, length: 448 * second}, false},
		"just enough for 64 pods":           {workload{pods: 64, jobs: 1, every: second, length: 1142 * second}, true},
		"many fire times in one second":     {workload{pods: 4, jobs: 1, every: 10 * time.Millisecond, length: 2 * second}, false},
		"many jobs in each stripe":          {workload{pods: 48, jobs: 2000, every: second, length: second}, false},
		"the pod started in time":           {workload{pods: 4, jobs: 1, every: second, length: 60 * second, idleOpened: 7 * second}, true},
		"the pod started too late":          {workload{pods: 4, jobs: 1, every: second, length: 60 * second, idleOpened: 8 * second}, false},
		"the pod started after the run":     {workload{pods: 4, jobs: 1, every: second, length: 60 * second, idleOpened: time.Hour}, false},
	} {
		t.Run(name, func(t *testing.T) {
			rep := Check(c.workload.log(), base.Add(2*time.Hour), nil)
			if !c.fails {
				if !rep.OK() {
					t.Errorf("the report fails: %v", rep.Violations)
				}
				return
			}
			expectOnly(t, rep, CheckSpread)
			if text := textOf(t, rep); !strings.Contains(text, "FAIL: Pods that took no part") || !strings.Contains(text, ": 0 times\n") {
				t.Errorf("the idle pod is not listed:\n%s", text)
			}
		})
	}
}

// TestAbsentPod checks a log that has no trace of one of the expected pods.
func TestAbsentPod(t *testing.T) {
	ev := fourPodTest().log()
	ev.Idle, ev.Runs[0].Pods = nil, 4
	expectOnly(t, Check(ev, after, nil), CheckSpread)

	ev.Runs[0].Pods = 3
	if rep := Check(ev, after, nil); !rep.OK() || !strings.Contains(textOf(t, rep), "PASS: Every pod took part (3)") {
		t.Errorf("with three expected pods:\n%s", textOf(t, rep))
	}
}

// TestAbsentPodInAShortRun checks that a pass does not claim a part for a pod that may still be starting.
func TestAbsentPodInAShortRun(t *testing.T) {
	ev := workload{pods: 4, jobs: 1, every: time.Second, length: 3 * time.Second}.log()
	ev.Idle, ev.Runs[0].Pods = nil, 4
	if rep := Check(ev, after, nil); !rep.OK() || !strings.Contains(textOf(t, rep), "3 triggers are too few to require a part of each of 4") {
		t.Errorf("with three of four pods:\n%s", textOf(t, rep))
	}
}

// TestSpreadIgnoresRecentTriggers checks that a pod has time to log its first execution.
func TestSpreadIgnoresRecentTriggers(t *testing.T) {
	ev := workload{pods: 4, jobs: 1, every: time.Second, length: 53 * time.Second}.log()
	if rep := Check(ev, base.Add(53*time.Second), nil); !rep.OK() || rep.SpreadRequired {
		t.Errorf("one second after the last fire time:\n%s", textOf(t, rep))
	}
}

// TestAssignmentsNeeded checks that the threshold is the lowest that fails a healthy cluster in at
// most one of a million test runs.
func TestAssignmentsNeeded(t *testing.T) {
	for pods, want := range map[int]int{0: 1, 1: 1, 2: 21, 3: 37, 4: 53, 8: 120, 16: 258, 64: 1142} {
		if got := assignmentsNeeded(pods, 1); got != want {
			t.Errorf("%d pods need %d assignments, want %d", pods, got, want)
		}
	}
	for idle, want := range map[int]int{2: 23, 3: 11, 4: 1} {
		if got := assignmentsNeeded(4, idle); got != want {
			t.Errorf("%d idle pods of 4 need %d assignments, want %d", idle, got, want)
		}
	}
	for pods := 2; pods <= 1000; pods++ {
		falseFailure := func(n int) float64 { return float64(pods) * math.Pow(1-1/float64(pods), float64(n)) }
		if n := assignmentsNeeded(pods, 1); falseFailure(n) > 1e-6 || falseFailure(n-1) <= 1e-6 {
			t.Errorf("%d pods need %d assignments, which fail with probability %g", pods, n, falseFailure(n))
		}
	}
}

// TestStripeOf compares the checker's stripe of a job with the stripe in which the scheduler stores it.
func TestStripeOf(t *testing.T) {
	store := memory.New()
	s, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"job-0", "job-1", "reports/daily"} {
		if err := s.Put(t.Context(), core.Job{ID: id, Handler: "record", Schedule: core.Every(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		found, err := store.Get(t.Context(), core.GetQuery{Keys: []string{"job/" + id}})
		if err != nil || found[0].Version == 0 || found[0].Stripe != stripeOf(id) {
			t.Errorf("job %s is stored as %+v, want stripe %d: %v", id, found, stripeOf(id), err)
		}
	}
}
