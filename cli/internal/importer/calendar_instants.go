package importer

import (
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// calendarYears returns the range of years that systemd accepts.
func calendarYears() calendarField {
	return calendarField{low: 1970, high: 2199}
}

// instants converts a calendar event that has a year to a union of one-off schedules. It returns
// false if the event is invalid, never elapses, or has more instants than a union can hold.
func (c *calendarTime) instants() (core.Schedule, bool) {
	hours := calendarField{high: 23}.values(c.hour)
	minutes := calendarField{high: 59}.values(c.minute)
	seconds := calendarField{high: 59}.values(c.second)
	var parts []core.Schedule
	for day := range c.dates() {
		for _, hour := range hours {
			for _, minute := range minutes {
				for _, second := range seconds {
					part, lost := c.instant(day, hour, minute, second).once()
					parts = append(parts, part)
					if lost != "" || core.Union(parts...).Err() != nil {
						return core.Schedule{}, false
					}
				}
			}
		}
	}
	return core.Union(parts...), len(parts) > 0
}

// dates iterates over the dates of a calendar event that has a year, as midnight in UTC.
func (c *calendarTime) dates() iter.Seq[time.Time] {
	months := calendarField{low: 1, high: 12}.values(c.month)
	days := calendarField{low: 1, high: 31, fromEnd: c.fromEnd}.values(c.day)
	names := weekdayNames(c.weekday)
	return func(yield func(time.Time) bool) {
		for _, year := range calendarYears().values(c.year) {
			for _, month := range months {
				last := time.Date(year, time.Month(month)+1, 0, 0, 0, 0, 0, time.UTC)
				for day := last.AddDate(0, 0, 1-last.Day()); !day.After(last); day = day.AddDate(0, 0, 1) {
					number := day.Day()
					if c.fromEnd {
						number = last.Day() - day.Day() + 1
					}
					onWeekday := c.weekday == "*" || slices.Contains(names, strings.ToUpper(day.Format("Mon")))
					if onWeekday && slices.Contains(days, number) && !yield(day) {
						return
					}
				}
			}
		}
	}
}

// instant returns the calendar event for one time of day on one date, in the zone of c.
func (c *calendarTime) instant(day time.Time, hour, minute, second int) *calendarTime {
	return &calendarTime{
		weekday: "*", year: strconv.Itoa(day.Year()), month: strconv.Itoa(int(day.Month())), day: strconv.Itoa(day.Day()),
		hour: strconv.Itoa(hour), minute: strconv.Itoa(minute), second: strconv.Itoa(second), zone: c.zone,
	}
}
