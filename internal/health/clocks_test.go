package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// TestClocksAreCompared checks two pods whose clocks differ, even if each is
// close to the store's clock.
func TestClocksAreCompared(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	pod := func(name string, skew, silent time.Duration) core.Pod {
		return core.Pod{Name: name, Session: "of-" + name, Slots: 4, Skew: skew, Beat: now.Add(-silent)}
	}
	for _, tc := range []struct {
		pods []core.Pod
		want string
	}{
		{nil, ""},
		{[]core.Pod{pod("a", time.Second, 0)}, ""},
		{[]core.Pod{pod("a", 300*time.Millisecond, 0), pod("b", -200*time.Millisecond, 0)}, ""},
		{
			[]core.Pod{pod("a", 400*time.Millisecond, 0), pod("b", -900*time.Millisecond, 0), pod("c", 0, 0)},
			"a: its clock is 1.3s ahead of the clock of pod b",
		},
		{[]core.Pod{pod("a", 400*time.Millisecond, 0), pod("b", -900*time.Millisecond, time.Hour)}, ""},
		{[]core.Pod{pod("a", 0, 0), pod("b", time.Hour, 0)}, ""},
	} {
		found := NewCluster(&admin.Survey{Now: now, Pods: tc.pods}).clockProblems()
		found = slices.DeleteFunc(found, func(p Problem) bool { return p.IsSevere() })
		switch {
		case tc.want == "" && len(found) == 0:
		case tc.want != "" && len(found) == 1 && strings.Contains(found[0].Subject+": "+found[0].Cause, tc.want):
		default:
			t.Errorf("%+v: %+v, want %q", tc.pods, found, tc.want)
		}
	}
}

// TestClocksThatStopPods uses a backend without a clock. One pod's clock is wrong, and
// another pod has just started.
func TestClocksThatStopPods(t *testing.T) {
	t.Parallel()
	now := time.Now()
	found := NewCluster(&admin.Survey{Now: now, Pods: []core.Pod{
		{Name: "wrong", Slots: 1, Beat: now, Skew: time.Hour, ClockOff: true},
		{Name: "new", Slots: 1, Beat: now, ClockOff: true},
		{Name: "right", Slots: 1, Beat: now},
	}}).Problems()
	if len(found) != 2 {
		t.Fatalf("%+v", found)
	}
	if f := found[0]; f.Severity != Severe || f.Subject != "wrong" || !strings.Contains(f.Cause, "off by 1h0m0s, so it claims no runs") {
		t.Errorf("%+v", f)
	}
	if f := found[1]; f.Severity != Notice || f.Subject != "new" || !strings.Contains(f.Cause, "it is comparing its clock") {
		t.Errorf("%+v", f)
	}
}

// TestBackendClockAhead checks a backend clock that is or was ahead.
func TestBackendClockAhead(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for beat, want := range map[time.Time]Severity{now.Add(time.Hour): Notice, now: Severe} {
		c := NewCluster(&admin.Survey{Now: now.Add(time.Hour), Pods: []core.Pod{{Beat: beat}}})
		if found := c.ApplyProbe(Probe{Skew: -time.Hour}); len(found) != 1 || found[0].Severity != want || !c.Now.Equal(beat) {
			t.Errorf("with a heartbeat at %v: the time is %v, and the problems are %+v", beat, c.Now, found)
		}
	}
	hourly := core.Job{ID: "a", Schedule: core.Every(time.Hour), Keep: -1}
	later := core.Job{ID: "a", Schedule: core.Every(time.Minute), NotBefore: now.Add(time.Hour)}
	for _, tc := range []struct {
		name    string
		job     core.JobStatus
		stalled bool
	}{
		{"in time", core.JobStatus{Job: hourly, Next: hourly.Schedule.For("a").Next(now)}, false},
		{"an hour ahead", core.JobStatus{Job: hourly, Next: hourly.Schedule.For("a").Next(now.Add(time.Hour))}, true},
		{"claimed early", core.JobStatus{ID: "a", Schedule: core.Every(time.Second), Next: now.Add(5 * time.Second)}, false},
		{"not before", core.JobStatus{Job: later, Next: later.Schedule.For("a").Next(later.NotBefore.Add(-time.Microsecond))}, false},
		{"skipped on request", core.JobStatus{ID: "a", Schedule: hourly.Schedule, Next: now.Add(5 * time.Hour), Recent: []core.Outcome{{Kind: core.SkippedMisfire, Ended: now}}}, false},
		{"finished", core.JobStatus{Job: hourly}, false},
	} {
		if stalled := (&Judge{Now: now}).aheadOfClock(&tc.job) != nil; stalled != tc.stalled {
			t.Errorf("%s: stalled = %v", tc.name, stalled)
		}
	}
}

func TestClockJumpAfterCompletion(t *testing.T) {
	t.Parallel()
	now := time.Now()
	job := core.JobStatus{ID: "poll", Schedule: core.AfterCompletion(time.Minute), Next: now.Add(time.Hour)}
	for ended, want := range map[time.Duration]bool{-time.Minute: false, 59 * time.Minute: true} {
		job.Recent = []core.Outcome{{Ended: now.Add(ended)}}
		if stalled := (&Judge{Now: now}).aheadOfClock(&job) != nil; stalled != want {
			t.Errorf("the last run ended in %v: stalled is %v", ended, stalled)
		}
	}
}
