package jobdef

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

// A placeholder handler keeps an older pod from running a job, but not from changing its state.
// Pods of versions 0.2.0 and 0.3.0 would still queue a run for each upstream job of a join, and move
// the cursor while they deliver an outbox. They do leave a job alone if they cannot decode it.
// Version 0.1.0 does neither of those things, but cannot list any jobs if it cannot decode one.
//
// A job with a union, an "after completion" schedule or a join is therefore stored with an invalid
// excluded date, a field that only version 0.1.0 ignores. Its real schedule and excluded dates are
// stored in another field. The handler's name gets newerSuffix, which makes the name invalid, so that
// an older command's export of the placeholder schedule cannot be imported.

// timingJSON holds the fields that hideTiming has replaced.
type timingJSON struct {
	Schedule      schedule.Schedule `json:"schedule"`
	ExcludedDates []string          `json:"off,omitempty"`
}

// placeholderOffset is the time within each second at which the placeholder schedule fires. A job
// that version 0.1.0 resumes is therefore soon due, and a current pod can recognize the wrong cursor.
const placeholderOffset = 777 * clock.Millisecond

// FiresAsPlaceholder reports whether version 0.1.0 would take t for a fire time of the job, because
// it sees a placeholder instead of the real schedule.
func (j *Job) FiresAsPlaceholder(t clock.Micros) bool {
	return t%clock.Second == placeholderOffset && j.needsNewerTiming()
}

// hideTiming replaces the schedule and the excluded dates with placeholders.
func (v *specJSON) hideTiming() {
	v.Timing = &timingJSON{Schedule: v.Schedule, ExcludedDates: v.ExcludedDates}
	v.ExcludedDates = []string{newerHandler}
	if len(v.Requires) == 0 {
		v.Schedule = schedule.Every(time.Second).From(placeholderOffset.Time())
	}
}

// unhideTiming restores the fields that hideTiming replaced.
func (v *specJSON) unhideTiming() {
	if v.Timing != nil {
		v.Schedule = v.Timing.Schedule
		v.ExcludedDates = v.Timing.ExcludedDates
	}
}
