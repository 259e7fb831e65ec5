package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	severeStreak  = 3                // consecutive failures that are severe even if the job runs again soon
	soon          = 30 * time.Minute // a job that runs again within this time may recover by itself
	recentFailure = 24 * time.Hour   // an older failure is no longer severe
)

// IsFailing reports whether an enabled job has failed at its regular work since its last success.
func IsFailing(j *core.JobStatus) bool {
	return j.Problem == "" && j.Paused == nil && (j.PodFailure != nil || explain.Streak(j).Times > 0)
}

// failure describes the failures of a job, without a severity. It returns nil if the job is not failing.
func (x *Judge) failure(j *core.JobStatus) *Problem {
	if !IsFailing(j) {
		return nil
	}
	streak := explain.Streak(j)
	return &Problem{Kind: JobFailing, Cause: x.latestCause(j), Since: streak.Since, Times: streak.Times, AtLeast: streak.AtLeast, Next: j.Next}
}

// ratedFailure completes [Judge.failure]. A failure is severe if it is recent and unlikely to end soon.
func (x *Judge) ratedFailure(j *core.JobStatus) *Problem {
	if p := x.lastingRetries(j); p != nil {
		return p
	}
	p := x.failure(j)
	if p == nil {
		return nil
	}
	last := explain.LastFailure(j)
	recent := last == nil || x.Now.Sub(last.Ended) < recentFailure
	p.Severity = severeIf(recent && (p.Times >= severeStreak || !x.canWait(j)))
	p.Remedy = fixError(errorOfRegularWork(j), rerunAdvice(x.withDetails(j)))
	return p
}

// lastingRetries returns the problem of a run whose attempts have been failing for too long, or nil.
func (x *Judge) lastingRetries(j *core.JobStatus) *Problem {
	for i := range j.Pending {
		r := &j.Pending[i]
		count, since := failedAttempts(r)
		if count < failingAttempts || j.LastSuccess.After(since) {
			continue
		}
		failingTime := x.timeSince(since, &j.Job)
		missed, _ := missedDuring(j, failingTime)
		missed += len(j.Pending) - 1 // runs that may overlap pile up instead
		harmless := r.Work != jobtype.RegularWork && missed == 0
		if harmless || failingTime < longRun || failingTime < veryLongRun && missed < manyFireTimes {
			continue
		}
		last := explain.RetriedAttempt(r)
		return &Problem{
			Kind: JobFailing, Severity: Severe, Since: since, Times: count, AtLeast: since.Equal(r.Fire), Attempt: last,
			Cause:  "a run is still being retried: " + explain.CauseOf(last),
			Remedy: fixError(errorOf(j.ID), Advise("wait for the next attempt, or give up the run ", withCancelRun(j.ID, r.Fire))),
		}
	}
	return nil
}

// failedAttempts counts the latest consecutive failures of a live run. They are assumed to reach back to
// its fire time if the run has dropped its first attempts.
func failedAttempts(r *core.RunStatus) (count int, since time.Time) {
	for i := range slices.Backward(r.Attempts) {
		if r.Attempts[i].Snoozed {
			return count, since
		}
		count++
		since = r.Attempts[i].Ended
	}
	if count < r.Attempt-1 {
		since = r.Fire
	}
	return count, since
}

// severityNeedsLinks reports whether [Judge.ratedFailure] depends on [Judge.Jobs].
func severityNeedsLinks(j *core.JobStatus) bool {
	return IsFailing(j) && j.Next.IsZero() && explain.Streak(j).Times < severeStreak
}

// latestCause describes the latest failure of a failing job.
func (x *Judge) latestCause(j *core.JobStatus) string {
	if j.PodFailure != nil {
		o := explain.LastFailure(j)
		return explain.OnPod(o, cmp.Or(x.textOf(o), explain.CauseOf(o)))
	}
	for o := range explain.RegularOutcomes(j) {
		if explain.Bad(o.Kind) {
			return cmp.Or(explain.CauseOf(o), x.textOf(o), "the run "+explain.OutcomePhrase(o.Kind))
		}
	}
	return "the latest failed run is no longer in the job's history"
}

func (x *Judge) textOf(o *core.Outcome) string {
	if x.Text == nil {
		return ""
	}
	return x.Text(o)
}

// canWait reports whether a failed job will run again soon, or runs only when started manually.
func (x *Judge) canWait(j *core.JobStatus) bool {
	if explain.EarliestNext(j, x.Now).IsZero() && len(x.upstreamOf(j.ID)) == 0 {
		return len(j.OnSuccess) == 0 // a failure that blocks downstream jobs cannot wait
	}
	return x.runsSoon(j, map[string]bool{})
}

// runsSoon reports whether the job's schedule starts it soon or, without one, its upstream jobs do. The
// argument known holds the results for the jobs that were already visited.
func (x *Judge) runsSoon(j *core.JobStatus, known map[string]bool) bool {
	if result, visited := known[j.ID]; visited || j.Paused != nil {
		return result
	}
	if next := explain.EarliestNext(j, x.Now); !next.IsZero() {
		return next.Sub(x.Now) <= soon
	}

	known[j.ID] = false // ends a cycle
	var starters []string
	for _, upstream := range x.upstreamOf(j.ID) {
		if Delivers(&upstream.Job, j.ID) && x.runsSoon(upstream, known) {
			starters = append(starters, upstream.ID)
		}
	}
	known[j.ID] = len(starters) > 0
	if j.Join != nil {
		known[j.ID] = !slices.ContainsFunc(j.Join.Missing, func(id string) bool { return !slices.Contains(starters, id) })
	}
	return known[j.ID]
}

// upstreamOf returns the known jobs that link to a job.
func (x *Judge) upstreamOf(id string) []*core.JobStatus {
	if x.upstream == nil {
		x.upstream = map[string][]*core.JobStatus{}
		for i := range x.Jobs {
			j := &x.Jobs[i]
			for _, downstream := range slices.Concat(j.OnSuccess, j.OnFailure, j.OnEnd) {
				x.upstream[downstream] = append(x.upstream[downstream], j)
			}
		}
	}
	return x.upstream[id]
}
