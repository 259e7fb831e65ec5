package jobtype

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/schedule"
)

// A Day is a date without a time zone, represented as the number of days since 1970-01-01.
type Day int32

// In returns the start of the day as a [time.Time] in the given time zone.
func (d Day) In(zone *time.Location) time.Time { return schedule.Day(d).In(zone) }

// String returns the date in the format YYYY-MM-DD.
func (d Day) String() string { return schedule.Day(d).String() }

// MarshalText encodes the date in the format YYYY-MM-DD.
func (d Day) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText parses a date in the format accepted by core.ParseDay.
func (d *Day) UnmarshalText(b []byte) error {
	v, err := schedule.ParseDay(string(b))
	if err == nil {
		*d = Day(v)
	}
	return err
}
