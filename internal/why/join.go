package why

import (
	"cmp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// waitMattersMost reports whether a join's wait is more relevant than its latest run.
func (f *Facts) waitMattersMost() bool {
	if f.join == nil || len(f.job.Pending) > 0 || explain.Streak(&f.job).Times > 0 {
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
	e.add("requires", "the job runs %s; each run needs new successes", explain.JoinWords(&f.job.Job))
	for _, success := range f.job.Join.Succeeded {
		if success.Received.IsZero() {
			e.add("received", "%s succeeded for %s", success.Job, explain.UTC(success.Nominal))
			continue
		}
		e.add("received", "%s succeeded; received at %s", upstreamRunText(success.Trigger, success.Nominal), explain.UTC(success.Received))
	}
	if n := f.job.Join.Earlier; n > 0 {
		e.add("earlier", "successes that wait in earlier rounds: %d; a late upstream run can still complete such a round and start the job", n)
	}
	if f.join == nil {
		e.add("waits", "all required jobs have succeeded, and the run is queued when the job's queue has room")
		return
	}

	dropped := droppedSuccesses(&f.job)
	for _, m := range f.join.Missing {
		text := m.ID + ": " + m.State
		if fate, ok := dropped[m.ID]; ok {
			text += "; " + fate
		}
		e.add("missing", "%s", text)
	}
	switch end := f.join.WindowEnd; {
	case !end.IsZero() && f.now.After(end):
		e.add("window", "ended at %s; a run for a later time cannot be paired with %s", explain.UTC(end), f.job.Join.Succeeded[0].Trigger)
	case !end.IsZero():
		e.add("window", "%s can be paired with runs for times up to %s", f.job.Join.Succeeded[0].Trigger, explain.UTC(end))
	}
}

// upstreamRunText names an upstream run. It adds the nominal time, which the time window applies to,
// if that time is noticeably different, as for a backfilled run.
func upstreamRunText(run core.Trigger, nominal time.Time) string {
	if nominal.IsZero() || run.Fire.Sub(nominal).Abs() < time.Second {
		return run.String()
	}
	return run.String() + " (for " + explain.UTC(nominal) + ")"
}

// droppedSuccesses describes, for each job, the latest success that the join has dropped since it
// last ran.
func droppedSuccesses(j *core.JobStatus) map[string]string {
	dropped := map[string]string{}
	for i := range j.Recent {
		o := &j.Recent[i]
		if o.Kind != core.SkippedMisfire || len(j.Pending) > 0 {
			break
		}
		reason := explain.ReasonOf(o)
		upstream := reason.Upstream
		success := "its success for " + explain.UTC(cmp.Or(o.Nominal, upstream.Fire))
		switch _, known := dropped[upstream.Job]; {
		case known:
		case reason.Kind == explain.ReasonJoinWindow:
			dropped[upstream.Job] = success + " was too old for the time window"
		case reason.Kind == explain.ReasonJoinOverflow:
			dropped[upstream.Job] = success + " was dropped, because the join was " + reason.Text
		}
	}
	return dropped
}

// explainJoinSkip explains an upstream run that a join has not used. It returns false for any other
// outcome.
func (f *Facts) explainJoinSkip(e *Explanation) bool {
	reason := explain.ReasonOf(f.outcome)
	run := upstreamRunText(reason.Upstream, f.outcome.Nominal)
	switch reason.Kind { //nolint:exhaustive // the other kinds are not about joins
	case explain.ReasonJoinWindow:
		e.add("skipped", "the success of %s was dropped at %s, because there was %s (requires_within)",
			run, explain.UTC(f.outcome.Ended), strings.Replace(reason.Text, "this run", "it", 1))
	case explain.ReasonJoinOverflow:
		e.add("skipped", "the success of %s was dropped at %s, because the join was %s, which is its limit",
			run, explain.UTC(f.outcome.Ended), reason.Text)
	case explain.ReasonNotSuccess:
		e.add("skipped", "%s did not count: %s", run, reason.Text)
	default:
		return false
	}
	return true
}
