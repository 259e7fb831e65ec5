package explain

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Bad reports whether k is a failure: failed, timed out or lost. Cancellations and skips are not
// failures.
func Bad(k core.OutcomeKind) bool { return k == core.Failed || k == core.TimedOut || k == core.Lost }

// OutcomePhrase completes a sentence that begins with "the run".
func OutcomePhrase(k core.OutcomeKind) string {
	switch k {
	case core.TimedOut:
		return "timed out"
	case core.Lost:
		return "was lost when its pod died"
	case core.Succeeded, core.Failed, core.Cancelled, core.SkippedMisfire, core.SkippedOverlap:
	}
	return k.String()
}

// CauseOf returns an outcome's error followed by the last line of its output. The line is omitted
// if the error already contains it.
func CauseOf(o *core.Outcome) string {
	text := cmp.Or(o.Error, o.Reason)
	last := LastLine(Tail(o.Output, o.Wrote))
	if text == "" || strings.Contains(Printable(text), strings.TrimSpace(last)) {
		return Brief(text)
	}
	return Brief(text) + ": " + Brief(last)
}

// Usually returns the median duration of the successful runs in recent, in milliseconds. It returns
// 0 if there are none.
func Usually(recent []core.Outcome) int64 {
	var all []int64
	for i := range recent {
		if o := &recent[i]; o.Kind == core.Succeeded && !o.Started.IsZero() {
			all = append(all, o.Ended.Sub(o.Started).Milliseconds())
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// RegularOutcomes yields the recent outcomes of the job's regular work, newest first.
func RegularOutcomes(j *core.JobStatus) iter.Seq[*core.Outcome] {
	return func(yield func(*core.Outcome) bool) {
		for i := range j.Recent {
			if o := &j.Recent[i]; o.Work == jobtype.RegularWork && !yield(o) {
				return
			}
		}
	}
}

// InHistory returns the entry of the job's history for the same run as o, which can have more details.
// It returns o if there is none.
func InHistory(j *core.JobStatus, o *core.Outcome) *core.Outcome {
	for i := range j.Recent {
		if entry := &j.Recent[i]; entry.Job == o.Job && entry.Fire.Equal(o.Fire) {
			return entry
		}
	}
	return o
}

// LastFailure returns the latest known failure of the job's regular work, or nil.
func LastFailure(j *core.JobStatus) *core.Outcome {
	p := j.PodFailure
	for o := range RegularOutcomes(j) {
		if o.Job == j.ID && Bad(o.Kind) && (p == nil || o.Fire.Equal(p.Latest.Fire) && o.Error != "") {
			return o
		}
	}
	if p != nil {
		return &p.Latest
	}
	return nil
}

// LastSuccess returns when the job's regular work last succeeded, or zero if that is unknown.
// While an every_pod job fails on some pod, its successes on other pods do not count.
func LastSuccess(j *core.JobStatus) time.Time {
	var latest time.Time
	for o := range RegularOutcomes(j) {
		if o.Kind == core.Succeeded && (j.PodFailure == nil || o.Fire.Before(j.PodFailure.Since)) {
			latest = Later(latest, o.Ended)
		}
	}
	return latest
}

// LastFailedAttempt returns the latest attempt of a task if that attempt has failed, even if a retry
// follows. Otherwise it returns nil.
func LastFailedAttempt(task *core.JobStatus) *core.Outcome {
	if TaskFailed(task) {
		return TaskOutcome(task)
	}
	if len(task.Pending) == 0 {
		return nil
	}
	return RetriedAttempt(&task.Pending[0])
}

// RetriedAttempt returns the failed attempt that precedes a live run's current one, or nil.
func RetriedAttempt(r *core.RunStatus) *core.Outcome {
	if len(r.Attempts) == 0 || IsSnoozed(r) {
		return nil
	}
	a := &r.Attempts[len(r.Attempts)-1]
	return &core.Outcome{Kind: a.Kind, Session: a.Session, Ended: a.Ended, Error: cmp.Or(a.Error, a.Kind.String()), Output: a.Output}
}
