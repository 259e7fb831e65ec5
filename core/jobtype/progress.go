package jobtype

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// Progress is the part of a job's state that determines which fire times still have to run.
//
// Progress is exported and imported with the job, so that the imported job keeps its [Skip]
// requests and does not repeat finished runs. See core.JobStatus.Progress and core.PutOptions.Progress.
type Progress struct {
	Runs  int       `json:"runs,omitempty"`  // scheduled runs that count towards Job.MaxRuns
	Fired time.Time `json:"fired,omitzero"`  // a one-off's fire time, once it has started or was skipped
	Due   time.Time `json:"due,omitzero"`    // a one-off's fire time, while it is overdue and has not started; for a task, until it has finished
	Skips []Skip    `json:"skips,omitempty"` // skip requests that reach into the future

	// IntervalStart is the time from which a job with an core.AfterCompletion schedule counts its
	// interval. It is zero if the job has not run yet, and the current time during a run.
	IntervalStart time.Time `json:"interval_start,omitzero"`

	// Ticket is the place of an unfinished or failed core.Task.Ordered task in its group. Timed is true if
	// the task was given a future start time, in which case its place is the later of the two times.
	Ticket time.Time `json:"ticket,omitzero"`
	Timed  bool      `json:"timed,omitempty"`
}

// A Skip is a request to skip the fire times in a range. Both ends are inclusive.
type Skip struct {
	From    time.Time `json:"from"`
	Through time.Time `json:"through"`
	Reason  string    `json:"reason,omitempty"` // the first 100 bytes
}

// MaxSkips is the maximum number of skip ranges per job. Further requests extend the latest range.
const MaxSkips = 32

// SkipReasonPrefix begins the [Outcome.Reason] of fire times that were skipped on request.
const SkipReasonPrefix = "skipped on request"

// IsZero reports whether p is empty, in which case an export omits it.
func (p Progress) IsZero() bool {
	return p.Runs == 0 && p.Fired.IsZero() && p.Due.IsZero() && p.IntervalStart.IsZero() && p.Ticket.IsZero() && len(p.Skips) == 0
}

// Validate checks p. It returns one [*storetype.FieldError] for each problem, combined with [errors.Join].
func (p Progress) Validate() error {
	var c validate.Errors
	c.Within("progress.runs", p.Runs, 0, 1<<40)
	c.Add(validate.StorableTime("progress.interval_start", p.IntervalStart))
	c.Add(validate.StorableTime("progress.ticket", p.Ticket))
	if len(p.Skips) > MaxSkips {
		c.Field("progress.skips", fmt.Sprintf("the list has %d entries", len(p.Skips)), fmt.Sprintf("use at most %d", MaxSkips))
	}
	invalid := func(k Skip) bool {
		return k.From.Unix() <= 0 || k.Through.Before(k.From) || k.Through.Unix() > schedule.MaxFire
	}
	if slices.ContainsFunc(p.Skips, invalid) {
		c.Field("progress.skips", "a range is empty or outside the years 1970 to 9999", "set both from and through, with from no later than through")
	}
	return errors.Join(c...)
}
