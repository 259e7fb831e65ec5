package explain

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// ParseTrigger parses the format of [jobtype.Trigger.String]. A job ID may contain "@", so the
// character is a separator only if a valid time follows it.
func ParseTrigger(text string) (core.Trigger, bool) {
	job, at, found := strings.CutLast(text, "@")
	if !found || job == "" {
		return core.Trigger{}, false
	}
	fire, err := time.Parse(time.RFC3339Nano, at)
	return core.Trigger{Job: job, Fire: fire.UTC()}, err == nil
}

// An Inspector reads a job's status, as [core.Scheduler.Inspect] does.
type Inspector interface {
	Inspect(ctx context.Context, id string) (core.JobStatus, error)
}

// ResolveRun returns the run that text names in the form JOB or JOB@TIME. The fire time is zero for
// the first form.
//
// An ID can itself end with "@" and a time, as when a job names its tasks after its own trigger. The
// whole text is the ID if that job exists and the shorter ID has no such run. The caller's next read
// reports any error of the store.
func ResolveRun(ctx context.Context, s Inspector, text string) core.Trigger {
	whole := core.Trigger{Job: text}
	run, ok := ParseTrigger(text)
	if !ok {
		return whole
	}
	if _, err := s.Inspect(ctx, text); err != nil {
		return run
	}
	if job, err := s.Inspect(ctx, run.Job); err == nil && (!job.IsTask() || hasFireTime(&job, run.Fire)) {
		return run
	}
	return whole
}

func hasFireTime(task *core.JobStatus, fire time.Time) bool {
	if task.Next.Equal(fire) || slices.ContainsFunc(task.Recent, func(o core.Outcome) bool { return o.Fire.Equal(fire) }) {
		return true
	}
	for i := range task.Pending {
		if task.Pending[i].Fire.Equal(fire) {
			return true
		}
	}
	return false
}
