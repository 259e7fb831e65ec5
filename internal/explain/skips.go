package explain

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// skippedAhead reports whether o records fire times that were skipped in advance. Only such skips
// can be undone.
func skippedAhead(o *core.Outcome) bool {
	return o.Kind == core.SkippedMisfire && o.Fire.Nanosecond()%int(time.Millisecond) == 0 && Later(o.Fire, o.Through).After(o.Ended)
}

// trimSkip updates the advance skip o of job j by removing the fire times whose skip was undone. It
// reports whether any fire time remains.
func trimSkip(j *core.JobStatus, o *core.Outcome) bool {
	ended := o.Ended.Truncate(time.Millisecond) // a job's history has millisecond precision
	older := false
	for i := range j.Recent {
		r := &j.Recent[i]
		if r.Kind == o.Kind && r.Fire.Equal(o.Fire) && r.Ended.Sub(o.Ended).Abs() < time.Millisecond {
			o.Count, o.Through = r.Count, r.Through
			return true
		}
		older = older || r.Job == j.ID && (r.Fire.Equal(o.Fire) || r.Ended.Before(ended))
	}
	if older || j.Counts.SkippedMisfire == 0 || !j.Next.IsZero() && !j.Next.After(o.Fire) {
		return false
	}
	for _, a := range slices.Backward(j.Acts) { // audit entries usually outlive the history
		if a.Did == didUnskip && a.Time.After(o.Ended) {
			return trimAfter(&j.Job, o, a.Time)
		}
	}
	return true
}

// didUnskip is the operation name that [core.Scheduler.Unskip] stores in its audit entry.
const didUnskip = "skip undone"

// trimAfter removes the fire times after t from o, and reports whether any remain.
func trimAfter(j *core.Job, o *core.Outcome, t time.Time) bool {
	if !Later(o.Fire, o.Through).After(t) {
		return true
	}
	o.Count = 0
	for fire := range FireTimesFrom(j, o.Fire) {
		if fire.After(t) {
			break
		}
		o.Count, o.Through = o.Count+1, fire
	}
	return o.Count > 0
}

// RestoredFireTimes returns the first and the last fire time that job j regains if skip is undone at
// the time now. Both are zero if the skip covers no future fire time. For an "after completion"
// schedule, it returns the rest of the skipped period, from j.Next on if that time is known. j must
// therefore be the status after the skip was undone.
func RestoredFireTimes(j *core.JobStatus, skip jobtype.Skip, now time.Time) (first, last time.Time) {
	if start := Later(Later(now, j.Next), skip.From); AfterCompletion(&j.Job) && !start.After(skip.Through) {
		return start, skip.Through
	}
	first = NextFire(&j.Job, Later(now, skip.From.Add(-time.Microsecond)))
	if first.IsZero() || first.After(skip.Through) {
		return time.Time{}, time.Time{}
	}
	return first, PreviousFire(&j.Job, skip.Through.Add(time.Microsecond))
}
