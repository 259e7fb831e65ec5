package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// A Rate limits how many runs may start in any time window of length Per. See [Job.GroupRate]. The
// zero Rate means no limit.
//
// The text format is "100/1m". The number 1 can be omitted, as in "100/m". The units can also be
// written as "second", "minute", "hour" and "day".
type Rate struct {
	Starts int           // 1 to 1,000,000
	Per    time.Duration // 100 ms to 31 days
}

// IsZero reports whether r means no limit.
func (r Rate) IsZero() bool { return r == Rate{} }

// String returns the rate in its text format, or "" for the zero Rate.
func (r Rate) String() string { return jobdef.Rate(r).String() }

// MarshalText returns the result of [Rate.String].
func (r Rate) MarshalText() ([]byte, error) { return jobdef.Rate(r).MarshalText() }

// UnmarshalText parses the text format. An empty text means no limit.
func (r *Rate) UnmarshalText(b []byte) error { return (*jobdef.Rate)(r).UnmarshalText(b) }
