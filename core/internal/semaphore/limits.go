package semaphore

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/jobtype"
)

// An Override holds what operators have set for a group or a queue (R54). A zero field overrides nothing.
type Override struct {
	Limit     int
	Rate      jobtype.Rate
	RateSince clock.Micros // a queue's Rate counts the starts from this time on
	Hold      bool

	// ThenWindow is the window of the lasting rate that a temporary Rate suspends.
	ThenWindow time.Duration
}

// Limits are the conditions under which a run gets a slot.
type Limits struct {
	Limit int
	Rate  jobtype.Rate
	Hold  bool

	RateOverridden bool

	// The job's own rate and a suspended override go on counting starts in these windows.
	OwnWindow, ThenWindow time.Duration
}

// OwnLimits are the limits in a job's definition.
type OwnLimits struct {
	Limit   int
	Rate    jobtype.Rate
	Ordered bool
}

// OwnLimitsOf returns the limits of a job in a group.
func OwnLimitsOf(job *jobdef.Job) OwnLimits {
	return OwnLimits{Limit: job.ConcurrencyLimit(), Rate: job.GroupRate, Ordered: job.Ordered}
}

// Serial reports whether the limits let only one run start at a time.
func (l OwnLimits) Serial() bool { return l.Limit == 1 || l.Rate.Starts == 1 }

// Apply returns the limits that are in effect for a job of the group. Ordered tasks keep their limit of 1.
func (o Override) Apply(own OwnLimits) Limits {
	limits := Limits{Limit: own.Limit, Rate: own.Rate, Hold: o.Hold}
	if o.Limit > 0 && !own.Ordered {
		limits.Limit = o.Limit
	}
	if !o.Rate.IsZero() {
		limits.Rate = o.Rate
		limits.RateOverridden = true
		limits.OwnWindow = own.Rate.Per
		limits.ThenWindow = o.ThenWindow
	}
	return limits
}

// WidthOf returns how many runs of the group may start at once, for a job that is not ordered and has
// the given width in its label. limit is the job's own concurrency limit, or 0 if that is unknown.
func (o Override) WidthOf(width, limit int) int {
	if o.Rate.IsZero() {
		return cmp.Or(o.Limit, width)
	}
	return min(cmp.Or(o.Limit, limit, width), o.Rate.Starts)
}
