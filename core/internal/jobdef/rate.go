package jobdef

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A Rate limits how many runs may start in any time window of length Per.
type Rate struct {
	Starts int
	Per    time.Duration
}

// Limits of a Rate.
const (
	maxRateStarts = 1_000_000
	minRatePer    = 100 * time.Millisecond
	maxRatePer    = 31 * 24 * time.Hour
)

// IsZero reports whether r means no limit.
func (r Rate) IsZero() bool { return r == Rate{} }

// String returns the rate in its text format, or "" for the zero Rate.
func (r Rate) String() string {
	if r.IsZero() {
		return ""
	}
	return strconv.Itoa(r.Starts) + "/" + timetext.Short(r.Per)
}

// MarshalText returns the result of [Rate.String].
func (r Rate) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the text format. An empty text means no limit.
func (r *Rate) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		*r = Rate{}
		return nil
	}
	count, per, _ := strings.Cut(string(b), "/")
	starts, err := strconv.Atoi(strings.TrimSpace(count))
	window, ok := parseRateWindow(strings.TrimSpace(per))
	if err != nil || !ok {
		return &storetype.FieldError{
			Field:   "group_rate",
			Problem: fmt.Sprintf("%q is not a valid rate", timetext.Clip(string(b))),
			Remedy:  `write the number of starts and a duration, such as "100/1m" or "5/s"`,
		}
	}
	*r = Rate{Starts: starts, Per: window}
	return nil
}

func parseRateWindow(text string) (time.Duration, bool) {
	switch text {
	case "s", "sec", "second":
		return time.Second, true
	case "m", "min", "minute":
		return time.Minute, true
	case "h", "hour":
		return time.Hour, true
	case "d", "day":
		return 24 * time.Hour, true
	}
	d, ok := timetext.Duration(text)
	return d, ok && d > 0
}

func (c *jobValidator) rate(job *Job) {
	r := job.GroupRate
	if r.IsZero() {
		return
	}
	if job.Group == "" {
		c.Field("group_rate", "a rate is set, but the job has no group", "set group as well")
	}
	r.Validate(&c.Errors, "group_rate")
}

// Validate adds an error for each part of the rate that is out of range.
func (r Rate) Validate(c *validate.Errors, field string) {
	if r.Starts < 1 || r.Starts > maxRateStarts {
		c.Field(field, fmt.Sprintf("%d starts is out of range", r.Starts), fmt.Sprintf("use 1 to %d", maxRateStarts))
	}
	if r.Per < minRatePer || r.Per > maxRatePer || r.Per%time.Millisecond != 0 {
		c.Field(field, fmt.Sprintf("the duration %v is out of range", r.Per), "use whole milliseconds from 100ms to 31 days")
	}
}
