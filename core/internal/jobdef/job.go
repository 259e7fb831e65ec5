package jobdef

import (
	"bytes"
	jsonv2 "encoding/json/v2"

	"github.com/belfry-io/belfry/core/internal/content"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A Job is a job's definition with the methods that the engine needs.
type Job jobtype.Job

// FireSchedule returns the job's schedule with the methods that the engine needs.
func (j *Job) FireSchedule() schedule.Schedule { return schedule.Schedule(j.Schedule) }

// content returns the parts of the job's payload.
func (j *Job) content() *content.Payload { return ContentOf(&j.Payload) }

// ContentOf returns the parts of a payload.
func ContentOf(p *jobtype.Payload) *content.Payload { return (*content.Opaque)(p).Open() }

// PayloadOf is the inverse of [ContentOf].
func PayloadOf(p content.Payload) jobtype.Payload { return jobtype.Payload(p.Opaque()) }

// HandlerName returns the name of the job's handler, which defaults to the job's ID.
func (j *Job) HandlerName() string {
	if j.Handler == "" {
		return j.ID
	}
	return j.Handler
}

// QueueName returns the name of the job's queue, which defaults to [DefaultQueue].
func (j *Job) QueueName() string {
	if j.Queue == "" {
		return DefaultQueue
	}
	return j.Queue
}

// DefaultQueue is the queue used when [jobtype.Job.Queue] or core.Options.Queues is empty.
const DefaultQueue = "default"

// ForJSON returns the job's fields with the schedule in its stored format. Encode them with the option
// [format.DurationsAsText].
func (j *Job) ForJSON() jobtype.Job {
	fields := jobtype.Job(*j)
	fields.Schedule = jobtype.Schedule(j.FireSchedule().ForStore(j.ID))
	return fields
}

// MarshalJSON encodes the job in the job file format. It omits fields that have their default
// value.
func (j Job) MarshalJSON() ([]byte, error) {
	return jsonv2.Marshal(new(j.ForJSON()), format.DurationsAsText)
}

// UnmarshalJSON decodes the format written by MarshalJSON. It does not validate the job.
func (j *Job) UnmarshalJSON(b []byte) error {
	var fields jobtype.Job
	if err := jsonv2.Unmarshal(b, &fields, format.DurationsAsText); err != nil {
		return err
	}
	*j = Job(fields)
	return nil
}

// Equal reports whether two jobs have the same definition, including the revision and the excluded
// dates.
func (j *Job) Equal(other *Job) bool {
	own := *j
	if bytes.Equal(j.content().Data, other.content().Data) && j.content().Err == nil {
		own.Payload = other.Payload // the same bytes have two encodings; see Payload.rewritable
	}
	a, errA := own.MarshalJSON()
	b, errB := other.MarshalJSON()
	sameJSON := errA == nil && errB == nil && bytes.Equal(a, b)
	return sameJSON && j.FireSchedule().Exclusions() == other.FireSchedule().Exclusions()
}

// ConcurrencyLimit returns the job's limit on concurrent runs in its group. The default is 1,
// unless the job has a rate limit and is not ordered.
func (j *Job) ConcurrencyLimit() int {
	if j.GroupLimit == 0 && !j.GroupRate.IsZero() && !j.Ordered {
		return MaxGroupSlots
	}
	return max(j.GroupLimit, 1)
}

// GroupWidth returns how many runs the limits of the job's group let start at once, or 0 if it has
// no group.
func (j *Job) GroupWidth() int {
	switch {
	case j.Group == "":
		return 0
	case j.GroupRate.IsZero():
		return j.ConcurrencyLimit()
	}
	return min(j.ConcurrencyLimit(), j.GroupRate.Starts)
}

// MayPark reports whether the job may wait in a lane.
func (j *Job) MayPark() bool { return !j.GroupRate.IsZero() || j.Enqueued() }

// HasDownstream reports whether the job has downstream jobs.
func (j *Job) HasDownstream() bool { return len(j.OnSuccess)+len(j.OnFailure)+len(j.OnEnd) > 0 }
