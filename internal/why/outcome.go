package why

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/termtext"
)

// explainOutcome explains a fire time that has an outcome.
func (f *Facts) explainOutcome(e *Explanation) {
	o := f.outcome
	if o.Count > 1 {
		e.add("range", "this outcome covers %d fire times, from %s to %s", o.Count, explain.Instant(o.Fire), explain.Instant(o.Through))
	}
	switch o.Kind {
	case core.SkippedMisfire:
		if !f.explainJoinSkip(e) {
			f.explainMisfire(e)
		}
		return
	case core.SkippedOverlap:
		f.explainOverlap(e)
		return
	case core.Succeeded, core.Failed, core.TimedOut, core.Cancelled, core.Lost:
	}
	for _, a := range o.Attempts.All() {
		if a.Retry.After(o.Ended) { // the run ended before this retry was due
			a.Retry = time.Time{}
		}
		e.attempt(explain.AttemptOf(&a))
	}
	f.explainStart(e)
	e.add("outcome", "%s", f.outcomeText())
	e.output(explain.Tail(o.Output, o.Wrote), explain.CutNote(o.Output, o.Wrote))
	if o.Kind == core.Lost {
		policy := core.RecoverAbandon
		if f.job.Reruns() {
			policy = core.RecoverRerun
		}
		e.add("recover", "the pod died during the run; the job's recover policy is %s", policy)
	}
}

// explainStart adds the pod that ran the fire time and the start time, if the history records them.
func (f *Facts) explainStart(e *Explanation) {
	o := f.outcome
	var by string
	switch {
	case o.Pod != "":
		by = "by " + o.Pod + f.id(", session %s", o.Session)
	case o.Session != "":
		by = "by a pod whose name is no longer known" + f.id(", session %s", o.Session)
	case !o.Started.IsZero():
		by = "by an unknown pod; jobs that fire more than once a minute do not record the pod for ordinary successes"
	default:
		return // the trigger was never claimed
	}
	parts := []string{by}
	if o.Attempt > 0 {
		parts = append(parts, fmt.Sprintf("attempt %d", o.Attempt))
	}
	if o.Token > 0 && !f.Plain {
		parts = append(parts, fmt.Sprintf("token %d", o.Token))
	}
	e.add("claim", "%s%s", strings.Join(parts, ", "), f.claimOrderNote(o.Session))
	if !o.Started.IsZero() {
		// A compact history truncates times to milliseconds. Truncate the due time too, so that a
		// run that started slightly late is not reported as early.
		e.add("started", "%s, %s", explain.UTC(o.Started), relativeToDue(o.Started, f.due.Truncate(time.Millisecond)))
	}
}

func (f *Facts) outcomeText() string {
	o := f.outcome
	text := fmt.Sprintf("%s at %s", o.Kind, explain.UTC(o.Ended))
	if !o.Started.IsZero() {
		text += fmt.Sprintf(", after %v", explain.Round(o.Ended.Sub(o.Started)))
	}
	return explain.JoinNonEmpty(": ", text, o.Reason, termtext.Plain(o.Error))
}

// explainMisfire explains a fire time that was skipped on request or found too late.
func (f *Facts) explainMisfire(e *Explanation) {
	o, m := f.outcome, &f.job.Misfire
	late, after := o.Ended.Sub(f.due), f.job.MisfireAfter(o.Fire)
	switch {
	case f.manual() && f.upstreamRun().Job != "":
		e.add("skipped", "the job was paused when its upstream job triggered it, at %s (%s)", explain.UTC(o.Ended), o.Reason)
	case o.Reason == "" && late <= after:
		e.add("misfire", "found at %s, %v after it was due, together with earlier unclaimed fire times; the misfire policy (%s) ran only the latest one", explain.UTC(o.Ended), explain.Round(late), m.Mode)
	case o.Reason == "":
		e.add("misfire", "found at %s, %v after it was due; a delay over %v is a misfire, and the misfire policy (%s) skipped it", explain.UTC(o.Ended), explain.Round(late), after, m.Mode)
	case explain.ReasonOf(o).Kind == explain.ReasonTooOld:
		e.add("misfire", "found at %s, %v after it was due, which is too old to run under the misfire policy (%s)", explain.UTC(o.Ended), explain.Round(late), m.Mode)
	case explain.ReasonOf(o).Kind == explain.ReasonRolledBack:
		e.add("skipped", "at %s, because the store was rolled back; the fire time may already have run, so check before you backfill it", explain.UTC(o.Ended))
	case o.OnRequest() && late >= 0:
		e.add("skipped", "at %s, while the run was waiting: %s", explain.UTC(o.Ended), o.Reason)
	case o.OnRequest():
		e.add("skipped", "at %s, before the fire time: %s", explain.UTC(o.Ended), o.Reason)
	default:
		e.add("skipped", "the fire time was still unclaimed when the job was %s, at %s", o.Reason, explain.UTC(o.Ended))
	}
}

// explainOverlap explains an overlap skip and names the run that caused it.
func (f *Facts) explainOverlap(e *Explanation) {
	o := f.outcome
	if reason := explain.ReasonOf(o); reason.Kind == explain.ReasonCycle {
		e.add("cycle", "%s; check their on_success, on_failure and on_end", reason.Text)
		e.add("decided", "%s", explain.UTC(o.Ended))
		return
	}
	text := "an earlier run of the job had not finished"
	if r := f.overlappingRun(); r != "" {
		text = "this fire time was due during the run of " + r
	}
	if o.Reason != "" {
		text += " (" + o.Reason + ")"
	}
	e.add("overlap", "%s; the job's overlap policy is %s", text, f.job.Overlap)
	e.add("decided", "%s", explain.UTC(o.Ended))
}

// overlappingRun describes the run that was in progress when the fire time was due. It returns ""
// if that run is not in the history.
func (f *Facts) overlappingRun() string {
	for i := range f.job.Recent {
		r := &f.job.Recent[i]
		if r != f.outcome && !r.Started.IsZero() && !r.Started.After(f.due) && !r.Ended.Before(f.due) {
			return fmt.Sprintf("%s (%s, from %s to %s)", explain.Instant(r.Fire), r.Kind, explain.UTC(r.Started), explain.UTC(r.Ended))
		}
	}
	for i := range f.job.Pending {
		if r := &f.job.Pending[i]; r.Session != "" && !explain.IsAssigned(r) && !r.Claimed.After(f.due) {
			return fmt.Sprintf("%s (%s)", explain.Instant(r.Fire), describeRun(r))
		}
	}
	return ""
}

// explainAbsence explains why the history has no entry for the fire time.
func (f *Facts) explainAbsence(e *Explanation) {
	if f.fire.After(f.now) {
		return // explainSchedule has already reported that the time is not on the schedule
	}
	kept := len(f.job.Recent)
	switch {
	case f.historyCovers() && f.job.Join != nil:
		e.add("history", "there is no record of a run for this time")
	case f.historyCovers():
		e.Verdict = verdictNone
		e.add("history", "there is no record of this time: the job did not exist yet, was paused, or had a different schedule")
	case kept == 0:
		e.add("history", "the job keeps no history; it has had %d fire times in total", f.job.Counts.Fires)
	default:
		oldest := f.job.Recent[kept-1]
		e.add("history", "the history goes back to %s and holds %d outcomes (set by keep); earlier fire times are only counted", explain.Instant(oldest.Fire), kept)
	}
	if !f.historyCovers() {
		for _, note := range f.archiveNotes {
			e.add("archive", "%s", note)
		}
	}
}

// historyCovers reports whether the job's history reaches back to the fire time. It does if no
// outcome has been dropped, or if the oldest outcome ended before the fire time.
func (f *Facts) historyCovers() bool {
	var fires uint64
	for i := range f.job.Recent {
		fires += uint64(max(f.job.Recent[i].Count, 0))
	}
	if fires == f.job.Counts.Fires-f.job.Counts.Pending {
		return true
	}
	n := len(f.job.Recent)
	return n > 0 && f.job.Recent[n-1].Ended.Before(f.fire)
}
