package jobdef

import (
	"cmp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// LabelRunOf is the label on a one-off job created by core.Scheduler.RunWith. Its value is the ID
// of the original job.
const LabelRunOf = "run-of"

// RunOfInfix separates the original job's ID from the unique suffix in the ID of a job created by
// RunWith.
const RunOfInfix = ":run:"

// maxTaskID is the maximum length of a task's job ID. It leaves room for the suffix that RunWith
// adds to the longest job ID.
const maxTaskID = validate.MaxID + 32

// IsTask reports whether the job was created by core.Scheduler.Enqueue or core.Scheduler.RunWith.
func (j *Job) IsTask() bool {
	if strings.Contains(j.ID, keyspace.TaskMark) {
		return true
	}
	of := j.Labels[LabelRunOf] // a stored run can have an ID without keyspace.TaskMark
	return of != "" && strings.HasPrefix(j.ID, of+RunOfInfix)
}

// Enqueued reports whether the job was created by core.Scheduler.Enqueue.
func (j *Job) Enqueued() bool {
	return strings.Contains(j.ID, keyspace.TaskMark) && j.Labels[LabelRunOf] == ""
}

// WaitsInLane reports whether the job is a task that pods claim only from its lane (R28). An edit
// can give a task fields that a lane does not support, and pods then treat it like any other job.
func (j *Job) WaitsInLane() bool {
	return j.FireSchedule().Fixed() != 0 && j.Enqueued() && j.Jitter == 0 && j.EveryPod == ""
}

// AtLeastOnceTask reports whether the job is a task that should run again rather than be skipped
// when it is unknown whether it ran.
func (s *Spec) AtLeastOnceTask() bool {
	return s.Reruns() && s.Enqueued() && !simswitch.BreakTaskRollback
}

// LateOneOff is how far in the past the fire time of a new one-off job may be. It allows for the
// caller's latency and clock skew.
const LateOneOff = clock.Minute

// MinRetention is the smallest [jobtype.Job.Retention]. A record must outlast [LateOneOff], because putting the
// job again within that time would otherwise repeat its run.
const MinRetention = LateOneOff

// OneOffRetention is the default of [jobtype.Job.Retention], and its minimum for a job that failed.
const OneOffRetention = 7 * clock.Day

// OneOff returns the only fire time of a one-off job, and 0 for any other job.
func (s *Spec) OneOff() clock.Micros {
	if s.Manual() {
		return 0
	}
	return s.Resolved.Fixed()
}

// MustRun reports whether the job's scheduled fire time waits for earlier runs instead of being
// skipped as an overlap. This is true for a one-off job, which has no later fire time.
func (s *Spec) MustRun() bool { return s.OneOff() != 0 && !simswitch.BreakOneOffWaits }

// KeptFor returns how long the job is kept after it has finished, if it is a one-off job.
func (s *Spec) KeptFor() clock.Micros {
	return cmp.Or(clock.FromDuration(s.Retention), OneOffRetention)
}

// DeadlineAt returns the task's deadline, rounded down to a millisecond, or 0 if it has none.
func (j *Job) DeadlineAt() clock.Micros {
	if j.Deadline.IsZero() || simswitch.BreakDeadline {
		return 0
	}
	return max(clock.FromTime(j.Deadline.Truncate(time.Millisecond)), clock.Millisecond)
}

// MissesDeadline reports whether an attempt that starts at t would be too late.
func (j *Job) MissesDeadline(t clock.Micros) bool {
	deadline := j.DeadlineAt()
	return deadline != 0 && t >= deadline
}
