package schedule

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core/storetype"
)

// A Day is a date without a time zone, represented as the number of days since 1970-01-01.
type Day int32

const (
	dayLayout = time.DateOnly

	// MaxDay is the date of [MaxFire].
	MaxDay = Day(MaxFire / (24 * 60 * 60))
)

// DayOf returns the Day for the given date.
func DayOf(year int, month time.Month, day int) Day {
	return Day(time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Unix() / (24 * 60 * 60))
}

// ParseDay parses a date in the format YYYY-MM-DD. The year must be 1970 or later.
func ParseDay(text string) (Day, error) {
	t, err := time.Parse(dayLayout, text)
	if err != nil {
		return 0, &storetype.FieldError{
			Field:   "day",
			Problem: fmt.Sprintf("%q is not a valid date", text),
			Remedy:  `use a date such as "2026-12-25"`,
		}
	}
	if t.Year() < 1970 {
		return 0, &storetype.FieldError{
			Field:   "day",
			Problem: fmt.Sprintf("%q is before 1970, and no job fires that early", text),
			Remedy:  "remove the date, or use a date in 1970 or later",
		}
	}
	return DayOf(t.Date()), nil
}

// In returns the start of the day as a [time.Time] in the given time zone.
func (d Day) In(zone *time.Location) time.Time {
	return time.Date(1970, time.January, 1+int(d), 0, 0, 0, 0, zone)
}

// String returns the date in the format YYYY-MM-DD.
func (d Day) String() string { return d.In(time.UTC).Format(dayLayout) }

// A DayRange is a range of dates. Both ends are inclusive, and a Last of zero means a single date.
type DayRange struct{ Day, Last Day }
