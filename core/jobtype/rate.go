package jobtype

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/timetext"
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
