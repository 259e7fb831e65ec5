package explain

import (
	"context"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// readJoin reads the upstream jobs that the job is waiting for, if any.
func (f *Facts) readJoin(ctx context.Context, s JobReader) error {
	required, err := ReadRequiredJobs(ctx, s, []core.JobStatus{f.job}, len(f.job.Requires))
	if err != nil {
		return err
	}
	judge := Judge{Now: f.now, Required: required}
	f.join = judge.Join(&f.job)
	return nil
}

// waitMattersMost reports whether a join's wait is more relevant than its latest run.
func (f *Facts) waitMattersMost() bool {
	if f.join == nil || len(f.job.Pending) > 0 || Streak(&f.job).Times > 0 {
		return false
	}
	return f.join.Blocked || len(f.job.Join.Succeeded) > 0
}

// findJoinedRun looks for the run of a join whose nominal time is the requested time. The run has
// its own fire time, but users ask about the fire time of the upstream jobs.
func (f *Facts) findJoinedRun() {
	if f.job.Join == nil || f.fire.IsZero() || f.run != nil || f.outcome != nil {
		return
	}
	for i := range f.job.Pending {
		if r := &f.job.Pending[i]; r.Nominal.Equal(f.fire) {
			f.run = r
			f.fire = r.Fire
			return
		}
	}
	for i := range f.job.Recent {
		if o := &f.job.Recent[i]; o.Nominal.Equal(f.fire) {
			f.outcome = o
			f.fire = o.Fire
			return
		}
	}
}

// joinVerdict returns the verdict for a join that has no run to explain.
func (f *Facts) joinVerdict() string {
	if f.join != nil && f.join.Blocked {
		return verdictBlocked
	}
	return verdictUpstream
}

// explainJoin adds the state of each required job.
func (f *Facts) explainJoin(e *Explanation) {
	if f.job.Join == nil || f.job.Deleted {
		return
	}
	e.add("requires", "the job runs %s; each run needs new successes", JoinWords(&f.job.Job))
	for _, success := range f.job.Join.Succeeded {
		e.add("received", "%s succeeded; received at %s", success.Trigger, UTC(success.Received))
	}
	if f.join == nil {
		e.add("waits", "all required jobs have succeeded, and the run is queued when the job's queue has room")
		return
	}

	dropped := droppedSuccesses(&f.job)
	for _, m := range f.join.missing {
		text := m.id + ": " + m.state
		if success, ok := dropped[m.id]; ok {
			text += "; its success of " + Instant(success.Fire) + " was too old for the time window"
		}
		e.add("missing", "%s", text)
	}
	switch end := f.join.windowEnd; {
	case f.join.windowMissed:
		e.add("window", "ended at %s; a run for a later time cannot be paired with %s", UTC(end), f.job.Join.Succeeded[0].Trigger)
	case !end.IsZero():
		e.add("window", "%s can be paired with runs for times up to %s", f.job.Join.Succeeded[0].Trigger, UTC(end))
	}
	if f.join.Blocked {
		e.add("fix", "%s", f.join.Remedy)
	}
}

// These are the beginnings of the engine's reasons for the skipped outcomes of a join.
const (
	reasonWindow     = "no success of "
	reasonNotSuccess = "the job requires a success"
)

// splitSkipReason splits the reason of a skipped downstream run, "after JOB@TIME: CAUSE". It returns
// zero values for any other outcome.
func splitSkipReason(o *core.Outcome) (upstream core.Trigger, cause string) {
	rest, downstream := strings.CutPrefix(o.Reason, "after ")
	run, cause, skipped := strings.Cut(rest, "Z: ")
	upstream, valid := ParseTrigger(run + "Z")
	if !downstream || !skipped || !valid {
		return core.Trigger{}, ""
	}
	return upstream, cause
}

// droppedSuccesses returns the latest success of each job that the time window has dropped since the
// join last ran.
func droppedSuccesses(j *core.JobStatus) map[string]core.Trigger {
	dropped := map[string]core.Trigger{}
	for i := range j.Recent {
		o := &j.Recent[i]
		if o.Kind != core.SkippedMisfire || len(j.Pending) > 0 {
			break
		}
		upstream, cause := splitSkipReason(o)
		if _, known := dropped[upstream.Job]; !known && strings.HasPrefix(cause, reasonWindow) {
			dropped[upstream.Job] = upstream
		}
	}
	return dropped
}

// explainJoinSkip explains an upstream run that a join has not used. It returns false for any other
// outcome.
func (f *Facts) explainJoinSkip(e *Explanation) bool {
	upstream, cause := splitSkipReason(f.outcome)
	switch {
	case strings.HasPrefix(cause, reasonWindow):
		e.add("skipped", "the success of %s was dropped at %s, because there was %s (requires_within)",
			upstream, UTC(f.outcome.Ended), strings.Replace(cause, "this run", "it", 1))
	case strings.HasPrefix(cause, reasonNotSuccess):
		e.add("skipped", "%s did not count: %s", upstream, cause)
	default:
		return false
	}
	return true
}
