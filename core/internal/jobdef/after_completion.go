package jobdef

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// AfterCompletion reports whether each fire time of the job depends on the end of its previous run.
func (j *Job) AfterCompletion() bool { return j.FireSchedule().CompletionInterval() != 0 }

// FirstAllowed returns the first whole millisecond at or after t that is within NotBefore and
// NotAfter and is not on an excluded date. It returns 0 if there is none.
func (s *Spec) FirstAllowed(t clock.Micros) clock.Micros {
	t = max(t, clock.FromTime(s.NotBefore))
	if end, excluded := s.Resolved.ExcludedUntil(t.Time()); excluded {
		t = clock.FromTime(end)
	}
	fire := schedule.At(t.Time()).Fixed()
	if !s.NotAfter.IsZero() && fire > clock.FromTime(s.NotAfter) {
		return 0
	}
	return fire
}

// afterCompletion rejects the policies that cannot apply to an "after completion" schedule.
func (c *jobValidator) afterCompletion(job *Job) {
	if !job.AfterCompletion() {
		return
	}
	const conflict = ` cannot be combined with an "after completion" schedule, `
	if job.Overlap == jobtype.OverlapQueue || job.Overlap == jobtype.OverlapReplace {
		c.Field("overlap", job.Overlap.String()+conflict+"which never fires during a run", "remove overlap, and set a timeout to stop a run that hangs")
	}
	if job.Misfire.Mode == jobtype.MisfireAll {
		c.Field("misfire.mode", job.Misfire.Mode.String()+conflict+"which can miss only one fire time", "use once or skip")
	}
	if job.EveryPod != "" {
		c.Field("every_pod", "this field"+conflict+"because one slow pod would delay all others", `remove every_pod or "after completion"`)
	}
}
