package execlog

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/explain"
)

// leadIn is the delay between storing the jobs and the start of the window. It gives the other pods
// time to start before anything is due.
const leadIn = 2 * time.Second

// A Window is the period in which a test's jobs fire. Its bounds are stored in the jobs as
// not_before and not_after, so no job fires outside the window, however late a pod stops. The pod
// that stores the jobs runs past the end of the window, so no fire time is missed if the other pods
// stop first.
type Window struct {
	From, To time.Time // inclusive bounds
}

// NewWindow returns a window of the given length that starts leadIn after now. The end instant is
// excluded, so a job that fires every 5s fires 6 times in 30s, not 7.
func NewWindow(now time.Time, length time.Duration) Window {
	from := now.Add(leadIn).UTC().Truncate(time.Millisecond)
	return Window{From: from, To: from.Add(length - time.Millisecond)}
}

// bound returns copies of the jobs that are limited to the window. A job keeps its own bounds if
// they are narrower.
func (w Window) bound(jobs []core.Job) []core.Job {
	bounded := make([]core.Job, len(jobs))
	for i, j := range jobs {
		if j.Schedule == core.Manual() {
			bounded[i] = j
			continue
		}
		if j.NotBefore.Before(w.From) {
			j.NotBefore = w.From
		}
		if j.NotAfter.IsZero() || j.NotAfter.After(w.To) {
			j.NotAfter = w.To
		}
		bounded[i] = j
	}
	return bounded
}

// Put stores the jobs, limited to the window, and returns the expected executions. It replaces
// existing jobs with the same IDs. It returns an error if a job other than a join does not fire in
// the window, because an empty execution log would then pass the check.
func (w Window) Put(ctx context.Context, s *core.Scheduler, jobs []core.Job, pods int) (evidence.Run, error) {
	bounded := w.bound(jobs)
	if err := s.Put(ctx, bounded...); err != nil {
		return evidence.Run{}, fmt.Errorf("store the jobs: %w", err)
	}
	run := evidence.Run{ID: RunID(w.From), Started: w.From.Add(-leadIn), Pods: pods}
	for i := range bounded {
		j := &bounded[i]
		status, err := s.Job(ctx, j.ID)
		if err != nil {
			return evidence.Run{}, fmt.Errorf("cannot read the jobs after storing them: %w", err)
		}
		expected := evidence.Job{Job: j.ID, Schedule: j.Schedule.String(), From: w.From, To: w.To, Attempts: maxAttempts(j)}
		if len(j.Requires) == 0 { // a join has no fire times, and is listed so that its runs are not unexpected
			expected.To = j.NotAfter
			expected.From, err = w.start(j, &status, i)
		}
		if err != nil {
			return evidence.Run{}, err
		}
		run.Jobs = append(run.Jobs, expected)
	}
	return run, nil
}

// start returns the time from which the job j must fire. status is the job's state after it was
// stored, and index is its position among the stored jobs.
func (w Window) start(j *core.Job, status *core.JobStatus, index int) (time.Time, error) {
	first := j.Schedule.For(j.ID).Next(j.NotBefore.Add(-time.Millisecond))
	start := firstStoredFire(status, first)
	if j.Schedule.CompletionInterval() != 0 {
		first = j.NotBefore
		start = firstCompletionFire(status)
	}
	switch {
	case first.IsZero() || first.After(j.NotAfter):
		return time.Time{}, &core.FieldError{
			Field: "job " + j.ID, Problem: fmt.Sprintf("the schedule %q has no fire time between %s and %s", j.Schedule, explain.UTC(w.From), explain.UTC(w.To)),
			Remedy: "increase --for, or remove the job",
		}
	case start.IsZero():
		err := fmt.Errorf("job %s should fire at %s, but the store shows no upcoming fire time for this job (job state: %s)", j.ID, explain.UTC(first), jobtext.NextFire(status))
		if index == 0 && status.ScheduleEnded() {
			err = &MissedWindowError{err}
		}
		return time.Time{}, err
	case start.After(first): // the write was slow, the backend's clock is ahead, or an interval has not passed yet
		return start, nil
	}
	return j.NotBefore, nil
}

// firstCompletionFire is like firstStoredFire for a job with an "after completion" schedule.
func firstCompletionFire(job *core.JobStatus) time.Time {
	pending := slices.ContainsFunc(job.Pending, func(r core.RunStatus) bool { return !r.Fire.Before(job.NotBefore) })
	ended := slices.ContainsFunc(job.Recent, func(o core.Outcome) bool { return !o.Fire.Before(job.NotBefore) })
	if pending || ended {
		return job.NotBefore
	}
	return job.Next
}

// A MissedWindowError reports that the first job had no fire time left when it was stored. Jobs are
// stored in order, so no job with the same schedule can have run in the window.
type MissedWindowError struct{ err error }

func (e *MissedWindowError) Error() string { return e.err.Error() }

// firstStoredFire returns the fire time at which a stored job starts, or the zero time if the job has
// none. first is the job's first fire time in the window.
//
// The job's next fire time is not enough, because pods may have claimed or skipped earlier fire times
// between the write and the read of the job. If the job's history no longer has all of its outcomes,
// the start follows from the time at which the job was stored.
func firstStoredFire(job *core.JobStatus, first time.Time) time.Time {
	earliest, schedule := job.Next, job.Schedule.For(job.ID)
	include := func(fire time.Time) {
		scheduled := !fire.Before(first) && schedule.Next(fire.Add(-time.Microsecond)).Equal(fire)
		if scheduled {
			earliest = explain.Earliest(earliest, fire)
		}
	}
	for i := range job.Pending {
		include(job.Pending[i].Fire)
	}
	for i := range job.Recent {
		include(job.Recent[i].Fire)
	}
	if job.Paused == nil && historyIsTruncated(job) {
		fire := first
		if !fire.After(job.Defined) {
			fire = schedule.Next(job.Defined)
		}
		if !fire.After(job.NotAfter) {
			include(fire)
		}
	}
	return earliest
}

// historyIsTruncated reports whether the job has counted outcomes that its history does not contain.
func historyIsTruncated(job *core.JobStatus) bool {
	known := job.Counts.Pending
	for i := range job.Recent {
		known += uint64(job.Recent[i].Count)
	}
	return known < job.Counts.Fires
}

// maxAttempts returns the highest attempt number that a run of the job can reach.
func maxAttempts(j *core.Job) int {
	n := 1 + j.Retry.Max
	if j.Reruns() {
		n += jobfield.MaxTakeovers
	}
	return n
}

// RunID returns an ID for a test run. It is a readable timestamp with a random suffix, because two
// runs can start in the same second.
func RunID(t time.Time) string {
	return t.UTC().Format("20060102T150405Z") + "-" + strings.ToLower(rand.Text()[:6])
}
