package jobdef

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

// A Job specifies what to run and when. It has the fields of core.Job, which documents them. The
// JSON names are part of the stored format.
type Job struct {
	ID             string            `json:"id"`
	Handler        string            `json:"handler,omitempty"`
	Payload        Payload           `json:"payload,omitzero"`
	Schedule       schedule.Schedule `json:"schedule"`
	Overlap        Overlap           `json:"overlap,omitempty"`
	Misfire        Misfire           `json:"misfire,omitzero"`
	Recover        Recover           `json:"recover,omitempty"`
	Disconnect     Disconnect        `json:"disconnect,omitempty"`
	Claim          Claim             `json:"claim,omitempty"`
	Retry          Retry             `json:"retry,omitzero"`
	Timeout        time.Duration     `json:"timeout,omitempty"`
	Jitter         time.Duration     `json:"jitter,omitempty"`
	Priority       int               `json:"priority,omitempty"`
	Group          string            `json:"group,omitempty"`
	GroupLimit     int               `json:"group_limit,omitempty"`
	GroupRate      Rate              `json:"group_rate,omitzero"`
	OnSuccess      []string          `json:"on_success,omitempty"`
	OnFailure      []string          `json:"on_failure,omitempty"`
	OnEnd          []string          `json:"on_end,omitempty"`
	Requires       []string          `json:"requires,omitempty"`
	RequiresWithin time.Duration     `json:"requires_within,omitempty"`
	EveryPod       string            `json:"every_pod,omitempty"`
	DaysOff        []string          `json:"days_off,omitempty"`
	NotBefore      time.Time         `json:"not_before,omitzero"`
	NotAfter       time.Time         `json:"not_after,omitzero"`
	MaxRuns        int               `json:"max_runs,omitempty"`
	Revision       uint64            `json:"revision,omitempty"`
	Keep           int               `json:"keep,omitempty"`
	Retention      time.Duration     `json:"retention,omitempty"`
	Queue          string            `json:"queue,omitempty"`
	Labels         map[string]string `json:"labels,omitempty"`
	Description    string            `json:"description,omitempty"`
	Runbook        string            `json:"runbook,omitempty"`
	Params         []Param           `json:"params,omitempty"`
	Ordered        bool              `json:"ordered,omitempty"`
	Discard        bool              `json:"discard,omitempty"`
	Deadline       time.Time         `json:"deadline,omitzero"`
}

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

// DefaultQueue is the queue used when [Job.Queue] or core.Options.Queues is empty.
const DefaultQueue = "default"

// plainJob is Job without its methods.
type plainJob Job

// JobJSON is the JSON representation of a Job, with durations as strings such as "1m30s". The outer
// fields shadow the embedded fields.
type JobJSON struct {
	plainJob
	Timeout   format.DurationText `json:"timeout,omitempty"`
	Jitter    format.DurationText `json:"jitter,omitempty"`
	Retention format.DurationText `json:"retention,omitempty"`

	RequiresWithin format.DurationText `json:"requires_within,omitempty"`
}

func (v *JobJSON) job() Job {
	j := Job(v.plainJob)
	j.Timeout = time.Duration(v.Timeout)
	j.Jitter = time.Duration(v.Jitter)
	j.Retention = time.Duration(v.Retention)
	j.RequiresWithin = time.Duration(v.RequiresWithin)
	return j
}

// ToJSON returns the job's JSON representation, with the schedule in its stored format.
func (j *Job) ToJSON() JobJSON {
	plain := plainJob(*j)
	plain.Schedule = plain.Schedule.ForStore(j.ID)
	return JobJSON{
		plainJob:  plain,
		Timeout:   format.DurationText(j.Timeout),
		Jitter:    format.DurationText(j.Jitter),
		Retention: format.DurationText(j.Retention),

		RequiresWithin: format.DurationText(j.RequiresWithin),
	}
}

// MarshalJSON encodes the job in the job file format. It omits fields that have their default
// value.
func (j Job) MarshalJSON() ([]byte, error) { return json.Marshal(j.ToJSON()) }

// UnmarshalJSON decodes the format written by MarshalJSON. It does not validate the job.
func (j *Job) UnmarshalJSON(b []byte) error {
	var v JobJSON
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	*j = v.job()
	return nil
}

// Equal reports whether two jobs have the same definition, including the revision and the excluded
// dates.
func (j *Job) Equal(other *Job) bool {
	own := *j
	if bytes.Equal(j.Payload.data, other.Payload.data) && j.Payload.err == nil {
		own.Payload = other.Payload // the same bytes have two encodings; see Payload.rewritable
	}
	a, errA := own.MarshalJSON()
	b, errB := other.MarshalJSON()
	sameJSON := errA == nil && errB == nil && bytes.Equal(a, b)
	return sameJSON && j.Schedule.Exclusions() == other.Schedule.Exclusions()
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
