package clock

import (
	"fmt"
	"math"
	"time"
)

// Micros is a time in microseconds since the Unix epoch, which is the precision of the store. Zero
// means no time. Records hold times in this form, and state transitions compare and store many of
// them.
type Micros int64

// Common durations.
const (
	Millisecond = Micros(1000)
	Second      = 1000 * Millisecond
	Minute      = 60 * Second
	Day         = 24 * 60 * Minute
)

// MaxInstant is the latest time that a record may hold: the end of the year 9999, which is the
// limit of RFC 3339. With this bound, adding a few stored times cannot overflow.
const MaxInstant = Micros(253402300799999999)

// Never is later than any due time. It must not be stored or added to.
const Never Micros = math.MaxInt64

// TimeLayout is the format of times in messages.
const TimeLayout = time.RFC3339Nano

// FromTime converts t to microseconds. The zero time becomes 0.
func FromTime(t time.Time) Micros {
	if t.IsZero() {
		return 0
	}
	return Micros(t.UnixMicro())
}

// FromDuration truncates d to whole microseconds.
func FromDuration(d time.Duration) Micros { return Micros(d.Microseconds()) }

// Time returns m as a time in UTC, or the zero time if m is 0.
func (m Micros) Time() time.Time {
	if m == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(m)).UTC()
}

// Duration interprets m as a length of time.
func (m Micros) Duration() time.Duration { return time.Duration(m) * time.Microsecond }

// InstantText formats t in UTC, truncated to microseconds. It returns "" for the zero time.
func InstantText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano)
}

// An InstantReader parses a series of times and remembers the first error.
type InstantReader struct{ Err error }

// Read parses a time in RFC 3339 format, and returns the zero time if text is empty or invalid.
// field names the value in the error.
func (r *InstantReader) Read(field, text string) time.Time {
	if text == "" {
		return time.Time{}
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil && r.Err == nil {
		r.Err = fmt.Errorf("%s: %w", field, err)
	}
	return t.UTC()
}

// SecondText formats t for a message, in UTC and without a fraction.
func SecondText(t Micros) string { return t.Time().UTC().Format(time.RFC3339) }
