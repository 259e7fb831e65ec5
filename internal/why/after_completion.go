package why

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/explain"
)

// locateInHistory finds the fire time among those that an "after completion" schedule is known to
// have: the next one, and those of the job's runs and outcomes.
func (f *Facts) locateInHistory() {
	f.scheduled = !f.manual() && (f.run != nil || f.outcome != nil || f.fire.Equal(f.job.Next))
	consider := func(t time.Time) {
		switch {
		case t.Before(f.fire):
			f.before = explain.Later(f.before, t)
		case t.After(f.fire):
			f.after = explain.Earliest(f.after, t)
		}
	}
	consider(f.job.Next)
	for i := range f.job.Pending {
		consider(f.job.Pending[i].Fire)
	}
	for i := range f.job.Recent {
		consider(f.job.Recent[i].Fire)
	}
}

// explainBetweenFires explains a time that is not a known fire time of an "after completion"
// schedule.
func (f *Facts) explainBetweenFires(e *Explanation) {
	e.Verdict = verdictNone
	switch {
	case f.job.Paused != nil && !f.fire.Before(f.job.Paused.Since):
		f.explainPause(e)
	case f.fire.After(f.now) && f.job.ScheduleEnded():
		f.explainIdle(e)
	case f.fire.After(f.now): // explainInterval adds the only fire time that is known
	case f.activityAt() != "":
		e.add("history", "%s", f.activityAt())
	default:
		e.Verdict = verdictUnknown
		f.explainAbsence(e)
	}
}

// activityAt describes the run that was active at the fire time, or else the run whose interval had
// not passed. It returns "" if the job's status shows neither.
func (f *Facts) activityAt() string {
	for i := range f.job.Pending {
		if r := &f.job.Pending[i]; !r.Fire.After(f.fire) {
			return fmt.Sprintf("the run of %s (%s) had not ended at this time", explain.Instant(r.Fire), describeRun(r))
		}
	}
	for i := range f.job.Recent {
		o := &f.job.Recent[i]
		switch {
		case o.Started.IsZero() || o.Fire.After(f.fire):
		case o.Ended.After(f.fire):
			return fmt.Sprintf("the run of %s had not ended at this time; it ended at %s", explain.Instant(o.Fire), explain.UTC(o.Ended))
		case f.fire.Sub(o.Ended) < f.job.Schedule.CompletionInterval():
			return fmt.Sprintf("the run of %s ended at %s, and the interval had not passed at this time", explain.Instant(o.Fire), explain.UTC(o.Ended))
		}
	}
	return ""
}

// explainInterval adds the next fire time of an "after completion" schedule.
func (f *Facts) explainInterval(e *Explanation) {
	switch {
	case explain.AwaitsCompletion(&f.job):
		e.add("next", "%s after the active run ends", timetext.Short(f.job.Schedule.CompletionInterval()))
	case explain.AfterCompletion(&f.job.Job) && !f.job.Next.IsZero() && !f.job.Next.Equal(f.fire):
		e.add("next", "%s; later fire times depend on when that run ends", explain.Instant(f.job.Next))
	}
}
