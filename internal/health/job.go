package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/explain"
)

// LongWait is how long due work must wait for a worker before that can be severe. Shorter waits are
// normal while long tasks occupy the workers.
const LongWait = time.Minute

// A Judge holds the facts that the rules about a single job need. Only Now and Pods are required.
type Judge struct {
	Now  time.Time
	Pods []core.Pod
	Jobs []core.JobStatus // the known jobs, whose links show when a downstream job runs next

	ReadAt time.Time // when the job in question was read, if that was long after Now

	Store     StoreReport
	Holds     []admintype.Hold
	PastHolds []admintype.HoldPeriod
	Overrides []core.Override
	Migrating bool // some jobs may be in another store

	// Text looks up the error message of an outcome, because job listings omit it. Text may be nil.
	Text func(*core.Outcome) string

	// Required holds the upstream jobs that joins require. If it is nil, their states are unknown.
	Required KnownJobs

	// Starters holds the jobs that can start a join directly. If it is nil, no cycle of joins is reported.
	Starters JoinStarters

	upstream map[string][]*core.JobStatus // see upstreamOf
}

// JobProblems returns the problems of one job. Unlike [Judge.Health], it is not safe for concurrent use.
func (x *Judge) JobProblems(j *core.JobStatus) []Problem {
	var found []Problem
	add := func(problems ...*Problem) {
		for _, p := range problems {
			if p != nil {
				p.Subject = j.ID
				p.Description, p.Runbook = j.Description, j.Runbook
				found = append(found, *p)
			}
		}
	}
	if j.Problem != "" {
		add(unreadable(j))
		return found
	}

	add(x.delay(j), x.hungRun(j))
	if j.Paused == nil && !j.Deleted {
		add(x.ratedFailure(j), x.blockedJoin(j), x.aheadOfClock(j))
		add(x.silence(j, found), IrregularFailure(j), skipping(j), removed(j), x.riskySetting(j))
	}
	add(miscounted(j))
	return x.withoutSymptoms(found)
}

func unreadable(j *core.JobStatus) *Problem {
	return &Problem{
		Kind: JobUnreadable, Severity: Severe, Cause: j.Problem,
		Remedy: Advise("fix the cause on the machines that report it, replace the definition, or ", deleteJob(j.ID)),
	}
}

// hasWork reports whether the job has a fire time, a run or a backfill ahead of it.
func hasWork(j *core.JobStatus) bool { return !j.Next.IsZero() || len(j.Pending)+len(j.Fills) > 0 }

func (x *Judge) isOverdue(j *core.JobStatus) bool {
	return !j.Next.IsZero() && x.Now.Sub(j.Due(j.Next)) > core.OverdueAfter && !Held(x.Pods, &j.Job, x.Now).Exists()
}

// delay returns the problem that keeps the job from starting its runs, or nil.
func (x *Judge) delay(j *core.JobStatus) *Problem {
	for _, o := range x.Obstacles(&Waiting{Job: j}) {
		switch {
		case o.Kind == ObstacleUnserved && hasWork(j):
			p := x.unservedProblem(&j.Job, o)
			p.Next = j.Next
			return p
		case o.Kind == ObstacleMigration:
			return nil
		case o.Kind == ObstacleBackpressure && j.Paused == nil:
			return x.backpressure(j, o.Limit)
		}
	}
	if j.Paused != nil || waitsForOwnRun(j) || !x.isOverdue(j) {
		return nil
	}
	p := &Problem{
		Kind: JobOverdue, Severity: severeIf(!x.onlyLate(j)), Since: j.Due(j.Next),
		Cause:  "a suitable pod is running, but no pod has claimed the trigger",
		Remedy: Advise("start another pod, or raise --concurrency or --reserved-workers; if workers are free, check the pods' logs"),
	}
	if o := x.missingWorker(&j.Job); o.Cause != "" {
		p.Cause, p.Remedy = o.Cause, o.Remedy
	}
	return p
}

// waitsForOwnRun reports whether a live run explains why the job's fire time is unclaimed. A manual run
// that waits for a worker does not, because it has the same problem.
func waitsForOwnRun(j *core.JobStatus) bool {
	explains := func(r core.RunStatus) bool {
		return r.State != core.RunQueued || !explain.IsManual(r.Fire) || j.Group != "" || j.EveryPod != ""
	}
	return j.Overlap != core.OverlapAllow && slices.ContainsFunc(j.Pending, explains)
}

// unservedProblem is only a notice during a hold, in which the pods may be down on purpose.
func (x *Judge) unservedProblem(job *core.Job, missing Obstacle) *Problem {
	return &Problem{Kind: JobUnserved, Severity: severeIf(!x.OnHold(job)), Cause: missing.Cause, Remedy: missing.Remedy}
}

func (x *Judge) backpressure(j *core.JobStatus, limit string) *Problem {
	p := &Problem{
		Kind: JobBackpressure, Severity: severeIf(x.isOverdue(j)), Cause: "the job is waiting " + limit,
		Remedy: Advise("wait for the job's runs to end, or cancel them ", withCancelAll(j.ID)),
	}
	if explain.BlockedByDownstream(j) {
		p.Since = j.Downstream.Since
		p.Remedy = Advise("wait for the downstream jobs to catch up, or check them ", withWhyOfEach())
		for id := range j.Downstream.Runs {
			p.CausedBy = max(p.CausedBy, id)
		}
	}
	return p
}

// onlyLate reports whether an overdue job has waited for less than [LongWait], not counting holds. A job
// that fires more often can skip its fire times, so its history must also show a run in that time.
func (x *Judge) onlyLate(j *core.JobStatus) bool {
	recent := func(t time.Time) bool { return x.timeSince(t, &j.Job) < LongWait }
	if !recent(j.Due(j.Next)) {
		return false
	}
	if period := x.period(j); period == 0 || period >= LongWait || len(j.Recent) == 0 {
		return true
	}
	return slices.ContainsFunc(j.Recent, func(o core.Outcome) bool { return !o.Started.IsZero() && recent(o.Ended) })
}

// silence checks the job's success-within label. The argument others holds the job's problems that
// would explain a missing success.
func (x *Judge) silence(j *core.JobStatus, others []Problem) *Problem {
	limit, err := SuccessWithin(j.Labels)
	if err != nil { // otherwise the job would go unmonitored without anyone noticing
		remedy := Advise("correct the label, for example ", withLabel(j.ID, core.LabelSuccessWithin+"=25h"))
		return &Problem{Kind: JobSilent, Severity: Severe, Cause: err.Error(), Remedy: remedy}
	}
	if limit == 0 || j.ScheduleEnded() || j.SuccessTimer.IsZero() || x.timeSince(j.SuccessTimer, &j.Job) <= limit {
		return nil
	}

	since := explain.UTC(j.SuccessTimer.Truncate(time.Second))
	p := &Problem{
		Kind: JobSilent, Severity: Severe, Since: j.SuccessTimer,
		Cause:  fmt.Sprintf("no successful run since %s; expected one within %s", since, timetext.Short(limit)),
		Remedy: Advise("check the job's schedule, and ", runJob(j.ID)),
	}
	if slices.ContainsFunc(j.Recent, func(o core.Outcome) bool { return o.Kind == core.Succeeded && o.Work != jobtype.RegularWork }) {
		p.Cause += "; runs with custom values and backfills of past times do not count"
	}
	if len(others) > 0 {
		p.CausedBy = cmp.Or(others[0].CausedBy, j.ID)
		p.Remedy = others[0].Remedy
	}
	return p
}

// SuccessWithin returns the duration in the label [core.LabelSuccessWithin], or 0 if it is not set.
func SuccessWithin(labels map[string]string) (time.Duration, error) {
	text, there := labels[core.LabelSuccessWithin]
	if !there {
		return 0, nil
	}
	d, ok := timetext.Duration(text)
	if !ok || d < time.Minute {
		problem := fmt.Sprintf("%q is not a duration of at least one minute", text)
		return 0, &core.FieldError{Field: "labels." + core.LabelSuccessWithin, Problem: problem, Remedy: "use a duration such as 25h or 90m"}
	}
	return d, nil
}

func skipping(j *core.JobStatus) *Problem {
	skipped, all := 0, 0
	for i := range j.Recent {
		all += j.Recent[i].Count
		if j.Recent[i].Kind == core.SkippedOverlap && !explain.IsManual(j.Recent[i].Fire) { // ignore skips that break a dependency cycle
			skipped += j.Recent[i].Count
		}
	}
	if skipped == 0 || len(j.Recent) == 1 {
		return nil
	}
	return &Problem{
		Kind: JobSkipping, Severity: Notice,
		Cause:  fmt.Sprintf("%d of the last %d fire times were skipped because the previous run had not finished", skipped, all),
		Remedy: Advise("schedule the job less often, or allow its runs to overlap"),
	}
}

func removed(j *core.JobStatus) *Problem {
	if j.Source == nil || j.Source.Left.IsZero() || !hasWork(j) {
		return nil
	}
	return &Problem{
		Kind: JobRemoved, Severity: Notice, Since: j.Source.Left, Cause: "still scheduled after removal from the job file",
		Remedy: Advise("import the file with --prune, or ", deleteJob(j.ID)),
	}
}

func miscounted(j *core.JobStatus) *Problem {
	if j.Counts.Balanced() {
		return nil
	}
	return &Problem{
		Kind: JobMiscounted, Severity: Severe, Cause: "the outcome counts do not add up to the number of fire times",
		Remedy: Advise("report this bug with the job's status; the job cannot run, so export it, and add it again ", afterJobDelete(j.ID)),
	}
}
