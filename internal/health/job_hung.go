package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/explain"
)

// Thresholds for runs that do not end. A job's recent outcomes define its usual duration.
const (
	longRun       = time.Minute // shorter runs are never reported
	longFactor    = 5           // multiple of the longest recent run that counts as unusually long
	manyFireTimes = 10          // a run is severe once it has blocked this many fire times or runs
	veryLongRun   = time.Hour   // or any of them, after this long

	// lateResult is how long an unusually long run of the regular work takes before it is severe even if
	// it blocks nothing. A nightly job would otherwise block nothing until the next night.
	lateResult = 15 * time.Minute
)

// hungRun returns the problem of a job whose runs do not end, or nil.
func (x *Judge) hungRun(j *core.JobStatus) *Problem {
	var first *Problem
	for i := range j.Pending {
		p := x.RunProblem(j, &j.Pending[i])
		if p != nil && p.IsSevere() {
			return p
		}
		first = cmp.Or(first, p)
	}
	return cmp.Or(first, x.replacedRuns(j))
}

// replacedRuns returns a problem if each recent run has lasted until the next fire time replaced it. That
// is only a notice for a job that has never succeeded, because it may be meant to run all the time.
func (x *Judge) replacedRuns(j *core.JobStatus) *Problem {
	if j.Overlap != core.OverlapReplace || j.Next.IsZero() || x.Now.Sub(j.LastSuccess) < longRun {
		return nil
	}
	replaced, since := 0, time.Time{}
	for o := range explain.RegularOutcomes(j) {
		if o.Kind == core.SkippedOverlap || o.Kind == core.SkippedMisfire {
			continue
		}
		if o.Kind != core.Cancelled {
			break
		}
		replaced++
		since = o.Fire
	}
	if replaced < severeStreak {
		return nil
	}
	return &Problem{
		Kind: JobHung, Severity: severeIf(j.Counts.Succeeded > 0), Since: since,
		Cause:  "the latest runs were all replaced or cancelled before they succeeded",
		Remedy: Advise("find out where they hang or fail ", withJobLogs(j.ID), ", or schedule the job less often"),
	}
}

// RunProblem returns a problem if a run of j takes unusually long, and otherwise nil.
func (x *Judge) RunProblem(j *core.JobStatus, r *core.RunStatus) *Problem {
	took := x.Now.Sub(r.Claimed)
	if r.State != core.RunStarted || took < longRun {
		return nil
	}
	usual := longest(j)
	missed, effect := x.blockedBy(j, r)
	blocks := missed >= manyFireTimes || missed > 0 && took >= veryLongRun
	if took < longFactor*usual || usual == 0 && !blocks {
		return nil
	}

	cause := fmt.Sprintf("running for %v on %s", explain.Round(took), cmp.Or(r.Pod, "a pod that has left"))
	if usual > 0 {
		cause += fmt.Sprintf(" (recent runs took at most %v)", explain.Round(usual))
	}
	if blocks {
		cause += ", while " + effect
	}
	awaited := r.Work == jobtype.RegularWork && !j.LastSuccess.After(r.Claimed) // no overlapping run has done the work
	late := awaited && took >= lateResult && !explain.LastSuccess(j).IsZero()
	return &Problem{
		Kind: JobHung, Severity: severeIf(blocks || late), Since: r.Claimed, Cause: cause,
		Remedy: Advise("give the job a timeout, and end this run ", withCancelRun(j.ID, r.Fire)),
	}
}

// IsOrphaned reports whether the pod that holds a run has stopped sending heartbeats.
func (x *Judge) IsOrphaned(r *core.RunStatus) bool {
	p := PodOf(x.Pods, r.Session)
	return p != nil && !isLive(p, x.Now)
}

// missedDuring counts the fire times that have passed during a run of the given duration. An "after
// completion" schedule has none then, so it counts the intervals instead. Its runs may well be longer
// than its interval, so the count is 0 unless the job has a usual duration or the run is very long.
func missedDuring(job *core.JobStatus, took time.Duration) (count int, unit string) {
	interval := job.Schedule.CompletionInterval()
	if interval == 0 || longest(job) == 0 && took < veryLongRun {
		return job.Behind, "fire time"
	}
	return int(took / interval), "interval"
}

// blockedBy counts and describes the work that a run holds up. Work other than overdue fire times also
// collects behind healthy runs, so it counts only if the job has a usual duration or the run is very long.
func (x *Judge) blockedBy(j *core.JobStatus, r *core.RunStatus) (count int, effect string) {
	took := x.Now.Sub(r.Claimed)
	count, unit := missedDuring(j, took)
	effect = plural(count, unit) + " passed"
	if longest(j) == 0 && took < veryLongRun {
		return count, effect
	}

	if skipped := x.skippedOnPod(j, r); skipped > count {
		count, effect = skipped, "at least "+plural(skipped, "fire time")+" passed"
	}
	if queued := queuedBehind(j, r); queued > count {
		count, effect = queued, plural(queued, "queued run")+" waited"
	}
	return count, effect
}

// skippedOnPod counts up to manyFireTimes fire times of an every-pod job since a run began. They never
// become overdue, because the other pods go on without the run's pod.
func (x *Judge) skippedOnPod(j *core.JobStatus, r *core.RunStatus) (count int) {
	if j.EveryPod == "" || j.Overlap == core.OverlapAllow || j.Next.IsZero() {
		return 0
	}
	schedule := j.Schedule.For(j.ID)
	fire := schedule.Next(explain.Later(r.Claimed, r.Fire))
	for count < manyFireTimes && !fire.IsZero() && fire.Before(x.Now) {
		count++
		fire = schedule.Next(fire)
	}
	return count
}

// queuedBehind counts the runs that cannot start until r has ended.
func queuedBehind(j *core.JobStatus, r *core.RunStatus) (count int) {
	for i := range j.Pending {
		if j.Pending[i].State != core.RunQueued {
			continue
		}
		if blocking := explain.BlockingRun(j, &j.Pending[i]); blocking != nil && blocking.Fire.Equal(r.Fire) {
			count++
		}
	}
	return count
}

// longest returns the longest duration among a job's recent regular runs that ended by themselves.
func longest(job *core.JobStatus) (most time.Duration) {
	for o := range explain.RegularOutcomes(job) {
		if !o.Started.IsZero() && (o.Kind == core.Succeeded || o.Kind == core.Failed) {
			most = max(most, o.Ended.Sub(o.Started))
		}
	}
	return most
}
