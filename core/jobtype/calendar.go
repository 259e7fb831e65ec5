package jobtype

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/validate"
)

// A Calendar is a named set of excluded dates, such as public holidays. A job that lists the
// calendar in [Job.DaysOff] has no fire times on those dates.
type Calendar struct {
	Name string   `json:"name"`
	Days []DayOff `json:"days"`
}

// On looks up the date d in the calendar and returns the first entry that covers that date. The
// boolean result reports whether an entry was found.
func (c *Calendar) On(d Day) (DayOff, bool) {
	i := slices.IndexFunc(c.Days, func(o DayOff) bool { return o.Day <= d && d <= o.Through() })
	if i < 0 {
		return DayOff{}, false
	}
	return c.Days[i], true
}

// Validate checks the calendar. It returns one [*storetype.FieldError] for each of the first 100 problems,
// combined with [errors.Join].
func (c *Calendar) Validate() error {
	var bad validate.Errors
	bad.Name("name", c.Name, validate.MaxName)
	if len(c.Days) > MaxDaysOff {
		bad.Field("days", fmt.Sprintf("the calendar has %d entries", len(c.Days)),
			fmt.Sprintf("use at most %d, and combine consecutive dates into ranges", MaxDaysOff))
		return errors.Join(bad...)
	}
	for i := 0; i < len(c.Days) && len(bad) < validate.MaxListed; i++ {
		o := c.Days[i]
		field := fmt.Sprintf("days[%d]", i)
		switch {
		case o.Day < 0 || o.Through() > Day(schedule.MaxDay):
			bad.Field(field, "the date is out of range", "use a year from 1970 to 9999")
		case o.Last != 0 && o.Last < o.Day:
			bad.Field(field, o.Last.String()+" is before "+o.Day.String(), "swap the two values")
		case len(o.Name) > validate.MaxLabel || !utf8.ValidString(o.Name):
			bad.Field(field, "the name is too long or is not valid UTF-8", fmt.Sprintf("use at most %d bytes of UTF-8", validate.MaxLabel))
		}
	}
	return errors.Join(bad...)
}

// Sorted returns a copy of the calendar's entries in chronological order.
func (c *Calendar) Sorted() []DayOff {
	return slices.SortedStableFunc(slices.Values(c.Days), DayOff.Compare)
}

// A DayOff is a [Calendar] entry that excludes one date or a range of dates. The Day field holds
// the first excluded date. The Last field holds the last date of the range, or zero if the entry
// excludes only one date.
type DayOff struct {
	Day  Day    `json:"day"`
	Last Day    `json:"last,omitzero"`
	Name string `json:"name,omitempty"`
}

// Through returns the last date that the calendar entry excludes. If the entry is a single date,
// Through returns that date.
func (o DayOff) Through() Day { return max(o.Day, o.Last) }

// Compare orders two calendar entries by their first dates, and breaks ties by their last dates. It
// returns -1 if the receiver sorts first, +1 if the argument sorts first, and 0 if both cover the
// same dates.
func (o DayOff) Compare(p DayOff) int {
	return cmp.Or(cmp.Compare(o.Day, p.Day), cmp.Compare(o.Through(), p.Through()))
}

// MaxDaysOff is the maximum number of dates or date ranges in a calendar.
const MaxDaysOff = 2000
