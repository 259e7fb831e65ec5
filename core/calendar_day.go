package core

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
)

// A Day is a date without a time zone, represented as the number of days since 1970-01-01.
type Day int32

// DayOf returns the Day for the given date.
func DayOf(year int, month time.Month, day int) Day { return Day(schedule.DayOf(year, month, day)) }

// ParseDay parses a date in the format YYYY-MM-DD. The year must be 1970 or later.
func ParseDay(text string) (Day, error) {
	day, err := schedule.ParseDay(text)
	return Day(day), err
}

// In returns the start of the day as a [time.Time] in the given time zone.
func (d Day) In(zone *time.Location) time.Time { return schedule.Day(d).In(zone) }

// String returns the date in the format YYYY-MM-DD.
func (d Day) String() string { return schedule.Day(d).String() }

// MarshalText encodes the date in the format YYYY-MM-DD.
func (d Day) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText parses a date in the format accepted by [ParseDay].
func (d *Day) UnmarshalText(b []byte) error {
	v, err := ParseDay(string(b))
	if err == nil {
		*d = v
	}
	return err
}
