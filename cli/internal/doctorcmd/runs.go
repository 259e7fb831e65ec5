package doctorcmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// Thresholds for reporting stuck and failing runs. A job's recent outcomes define its usual
// duration.
const (
	longRun        = time.Minute // shorter runs are never reported
	longFactor     = 5           // multiple of the longest recent run that counts as unusually long
	stuckFireTimes = 10          // fire times that must pass during a run for the job to count as stuck
	longFirstRun   = time.Hour   // shorter first runs of an "after completion" schedule are never reported
	failureStreak  = 3           // consecutive failures that mark a job as failing
)

// runProblems groups the jobs whose runs start but then hang or fail.
type runProblems struct {
	stuck, long, failing, onPod output.NameList
}

// check records any problems with a job's runs.
func (t *runProblems) check(job *core.JobStatus, now time.Time) {
	for i := range job.Pending {
		r := &job.Pending[i]
		if r.State != core.RunStarted {
			continue
		}
		took, usual := now.Sub(r.Claimed), longest(job)
		missed, unit := missedDuring(job, took)
		if took < longRun || took < longFactor*usual || usual == 0 && missed < stuckFireTimes {
			continue
		}
		text := fmt.Sprintf("%s for %v on %s", job.ID, explain.Round(took), cmp.Or(r.Pod, "a pod that has left"))
		if usual > 0 {
			text += fmt.Sprintf(" (recent runs took at most %v)", explain.Round(usual))
		}
		if missed < stuckFireTimes {
			t.long.Add(job.ID, text)
			continue
		}
		t.stuck.Add(job.ID, fmt.Sprintf("%s, while %s passed", text, output.Plural(missed, unit)))
	}
	if p := job.PodFailure; p != nil && job.EveryPod != "" {
		t.onPod.Add(job.ID, job.ID+" ("+explain.OnPod(&p.Latest, explain.CauseOf(&p.Latest))+")")
	} else if failing(job) {
		t.failing.Add(job.ID, job.ID)
	}
}

// missedDuring counts the fire times that have passed during a run of the given duration. An "after
// completion" schedule has none then, so it counts the intervals instead. Its runs may well be longer
// than its interval, so the count is 0 unless the job has a usual duration or the run is very long.
func missedDuring(job *core.JobStatus, took time.Duration) (count int, unit string) {
	interval := job.Schedule.CompletionInterval()
	if interval == 0 || longest(job) == 0 && took < longFirstRun {
		return job.Behind, "fire time"
	}
	return int(took / interval), "interval"
}

// longest returns the longest duration among a job's recent runs.
func longest(job *core.JobStatus) time.Duration {
	most := time.Duration(0)
	for i := range job.Recent {
		if o := &job.Recent[i]; !o.Started.IsZero() {
			most = max(most, o.Ended.Sub(o.Started))
		}
	}
	return most
}

// failing reports whether a job's last failureStreak runs failed, timed out or were lost. Fewer
// failures suffice if the job has never succeeded, or if their number is only a lower bound.
func failing(job *core.JobStatus) bool {
	streak := explain.Streak(job)
	neverSucceeded := job.Counts.Succeeded == 0 && explain.LastSuccess(job).IsZero()
	return streak.Times >= failureStreak || streak.Times > 0 && (neverSucceeded || streak.AtLeast)
}

// report adds the recorded problems to d.
func (t *runProblems) report(d *diagnosis) {
	const end = "cancel a run with belfry job cancel JOB, or limit all runs with belfry job update JOB --timeout DURATION"
	if n := len(t.stuck.IDs); n > 0 {
		d.addJobs(severe, &t.stuck, fmt.Sprintf("%s blocked by a run that has not ended: %s", jobtext.JobsAre(n), &t.stuck), end)
	}
	if n := len(t.long.IDs); n > 0 {
		d.addJobs(notice, &t.long, fmt.Sprintf("%s running much longer than usual: %s", jobtext.JobsAre(n), &t.long), end)
	}
	if n := len(t.onPod.IDs); n > 0 {
		d.addJobs(notice, &t.onPod, fmt.Sprintf("%s failed on at least one pod: %s", output.Plural(n, "job"), &t.onPod), "belfry runs JOB --failed lists the failures")
	}
	if n := len(t.failing.IDs); n > 0 {
		d.addJobs(notice, &t.failing, fmt.Sprintf("the recent runs of %s failed: %s", output.Plural(n, "job"), &t.failing), "run belfry why JOB to see the error")
	}
}
