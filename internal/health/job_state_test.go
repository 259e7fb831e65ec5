package health

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

func TestHealthNamesTheCause(t *testing.T) {
	t.Parallel()
	now := time.Now()
	judge := Judge{Now: now, Pods: []core.Pod{{Queues: []string{core.DefaultQueue}, Handlers: []string{"a"}, Beat: now}}}
	backlog := &jobtype.DownstreamBacklog{Runs: map[string]int{"load": 32}, Blocking: true}
	for _, c := range []struct {
		job            core.JobStatus
		state, problem string
	}{
		{core.JobStatus{Downstream: backlog, Next: now.Add(-time.Minute)}, StateOverdue, "load (32 waiting)"},
		{core.JobStatus{AwaitsMigration: true, Next: now.Add(-time.Minute)}, StateOverdue, "waiting for a migration"},
		{core.JobStatus{Downstream: backlog}, StateWaiting, "load (32 waiting)"},
		{core.JobStatus{PodFailure: &jobtype.PodFailure{Latest: core.Outcome{Kind: core.TimedOut, Pod: "b"}}}, StateFailing, "on pod b: the run timed out"},
	} {
		c.job.Job = core.Job{ID: "a", Schedule: core.Every(time.Hour)}
		if h := judge.Health(&c.job); h.State != c.state || !strings.Contains(h.Problem, c.problem) {
			t.Errorf("got %+v, want %s: %s", h, c.state, c.problem)
		}
	}
}

func TestShortDelayDoesNotHideAFailure(t *testing.T) {
	t.Parallel()
	now := time.Now()
	judge := Judge{Now: now, Pods: []core.Pod{{Queues: []string{core.DefaultQueue}, Handlers: []string{"a"}, Beat: now}}}
	for _, c := range []struct {
		late, lastRun time.Duration
		want          string
	}{
		{10 * time.Second, 15 * time.Second, StateFailing},
		{LongWait, 15 * time.Second, StateOverdue},
		{10 * time.Second, LongWait, StateOverdue},
	} {
		job := core.JobStatus{
			ID: "a", Schedule: core.Every(5 * time.Second),
			Next:   now.Add(-c.late),
			Recent: []core.Outcome{{Kind: core.Failed, Started: now.Add(-c.lastRun), Ended: now.Add(-c.lastRun)}},

			FailureStreak: &jobtype.FailureStreak{Times: 1},
		}
		stalled, failing := judge.delay(&job) != nil, IsFailing(&job)
		if h := judge.Health(&job); h.State != c.want || !stalled || !failing {
			t.Errorf("%+v: the state is %s, stalled is %v and failing is %v", c, h.State, stalled, failing)
		}
	}
}

func TestHealthAfterCompletion(t *testing.T) {
	t.Parallel()
	now := time.Now()
	poll := core.Job{ID: "poll", Schedule: core.AfterCompletion(time.Minute)}
	pods := []core.Pod{{Queues: []string{core.DefaultQueue}, Handlers: []string{"poll"}, Beat: now}}
	for _, c := range []struct {
		job   core.JobStatus
		pods  []core.Pod
		state string
		next  time.Duration
	}{
		{core.JobStatus{Job: poll, Next: now.Add(time.Second)}, pods, StateWaiting, time.Second},
		{core.JobStatus{Job: poll, Next: now.Add(-time.Hour)}, pods, StateOverdue, -time.Hour},
		{core.JobStatus{Job: poll, Pending: []core.RunStatus{{Claimed: now, State: core.RunStarted}}}, pods, StateRunning, time.Minute},
		{core.JobStatus{Job: poll, Pending: []core.RunStatus{{State: core.RunWaiting}}}, nil, StateUnserved, time.Minute},
	} {
		judge := Judge{Now: now, Pods: c.pods}
		h := judge.Health(&c.job)
		if next := explain.EarliestNext(&c.job, now).Sub(now); h.State != c.state || h.Period != time.Minute || next != c.next {
			t.Errorf("got %+v and the next fire time in %v, want %s and %v", h, next, c.state, c.next)
		}
	}
}
