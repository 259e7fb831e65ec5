package notify

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// A success is a copy of the timer of a job that has the [LabelWithin] label. It tells a check of a large
// store when to read the job.
type success struct {
	At    time.Time     `json:"t"`           // see [core.JobStatus.SuccessTimer]
	Limit time.Duration `json:"l,omitempty"` // value of the label
}

// trackTimer moves a job's timer from before to the state, if there is room. The rolling scan finds the
// jobs without a timer.
func (m *state) trackTimer(j *core.JobStatus, before map[string]success, x *snapshot) {
	delete(before, j.ID)
	limit, _ := health.SuccessWithin(j.Labels) // an invalid label is a problem of the job
	if limit > 0 && !j.ScheduleEnded() && len(m.Successes)+len(before) < maxTracked {
		m.Successes[j.ID] = success{At: cmp.Or(j.SuccessTimer, x.Now), Limit: limit}
	}
}
