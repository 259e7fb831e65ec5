package doctorcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// storedJobs is a store that holds more jobs than its survey.
type storedJobs map[string]core.JobStatus

func (s storedJobs) Job(_ context.Context, id string) (core.JobStatus, error) {
	job, ok := s[id]
	if !ok {
		return job, core.ErrNotFound
	}
	return job, nil
}

func TestDoctorReportsBlockedJoins(t *testing.T) {
	t.Parallel()
	join := func(id, missing string) core.JobStatus {
		return core.JobStatus{Job: core.Job{ID: id}, Join: &core.JoinStatus{Missing: []string{missing}}}
	}
	store := storedJobs{"extract": {Job: core.Job{ID: "extract", OnSuccess: []string{"fine"}}}}
	joins := []core.JobStatus{join("fine", "extract")}
	for i := range maxJoinFindings + 1 {
		joins = append(joins, join(fmt.Sprint("j", i), "gone"))
	}

	reads := 0
	d := &diagnosis{all: true, progressed: func() { reads++ }}
	if err := d.checkJoins(t.Context(), store, joins, &core.Survey{}); err != nil || len(d.Findings) != maxJoinFindings+1 || reads != 2 {
		t.Fatalf("%v after %d reads: %+v", err, reads, d.Findings)
	}
	if f := d.Findings[0]; f.Problem != "j0 is blocked: waiting for gone (does not exist)" || !strings.Contains(f.Remedy, "--on-success j0") {
		t.Errorf("%+v", f)
	}
	if f := d.Findings[maxJoinFindings]; !slices.Equal(f.Jobs, []string{"j10"}) {
		t.Errorf("%+v", f)
	}

	d = &diagnosis{migrating: true}
	if err := d.checkJoins(t.Context(), store, joins, &core.Survey{}); err != nil || len(d.Findings) > 0 {
		t.Errorf("during a migration: %v, %+v", err, d.Findings)
	}
}

func TestHungRunAfterCompletion(t *testing.T) {
	t.Parallel()
	now := time.Now()
	quick := []core.Outcome{{Kind: core.Succeeded, Started: now.Add(-time.Second), Ended: now}}
	for _, c := range []struct {
		running time.Duration
		recent  []core.Outcome
		want    string
	}{
		{20 * time.Minute, quick, "while 20 intervals passed"},
		{20 * time.Minute, nil, ""},
		{time.Hour, nil, "while 60 intervals passed"},
	} {
		job := core.JobStatus{
			Job:     core.Job{ID: "poll", Schedule: core.AfterCompletion(time.Minute)},
			Pending: []core.RunStatus{{Run: core.Run{Claimed: now.Add(-c.running)}, State: core.RunStarted}},
			Recent:  c.recent,
		}
		var runs runProblems
		runs.check(&job, now)
		if got := runs.stuck.String(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("after %v: got %q, want %q", c.running, got, c.want)
		}
	}
}

func TestClockJumpAfterCompletion(t *testing.T) {
	t.Parallel()
	now := time.Now()
	job := core.JobStatus{Job: core.Job{ID: "poll", Schedule: core.AfterCompletion(time.Minute)}, Next: now.Add(time.Hour)}
	for ended, want := range map[time.Duration]bool{-time.Minute: false, 59 * time.Minute: true} {
		job.Recent = []core.Outcome{{Ended: now.Add(ended)}}
		if _, stalled := stalledByClockJump(&job, now); stalled != want {
			t.Errorf("the last run ended in %v: stalled is %v", ended, stalled)
		}
	}
}
