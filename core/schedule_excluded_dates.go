package core

import (
	"encoding/binary"
	"fmt"
	"sort"
	"strings"
	"time"
	"unique"
)

// excludedDates is a sorted list of merged date ranges on which a schedule does not fire. Each
// range is encoded as two 4-byte numbers in an interned string. This keeps schedules comparable and
// costs nothing for a schedule without exclusions. The zero value excludes no dates.
type excludedDates struct{ ranges unique.Handle[string] }

// maxRanges limits the merged date ranges of a job's calendars, because each job definition stores
// its own copy.
const maxRanges = 4000

// mergeDays sorts calendar entries and merges overlapping or adjacent ranges.
func mergeDays(days []DayOff) (excludedDates, error) {
	if len(days) == 0 {
		return excludedDates{}, nil
	}
	all := Calendar{Days: days}
	var b []byte
	n, first, last := 0, Day(0), Day(-1)
	add := func() {
		if last >= first {
			b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(first)), uint32(last)) //nolint:gosec // not negative
			n++
		}
	}
	for _, o := range all.sorted() {
		if o.Day > last+1 {
			add()
			first = o.Day
		}
		last = max(last, o.Through())
	}
	add()
	if n > maxRanges {
		return excludedDates{}, &FieldError{Field: "days_off", Problem: fmt.Sprintf("the calendars contain %d separate dates or ranges in total", n), Remedy: fmt.Sprintf("use at most %d", maxRanges)}
	}
	return excludedDates{unique.Make(string(b))}, nil
}

func (o excludedDates) empty() bool { return o == excludedDates{} }

// rangeAt returns the i-th range.
func rangeAt(ranges string, i int) (first, last Day) {
	word := func(k int) Day {
		r := ranges[8*i+k:]
		return Day(uint32(r[0])<<24 | uint32(r[1])<<16 | uint32(r[2])<<8 | uint32(r[3])) //nolint:gosec // mergeDays encoded the value from a Day
	}
	return word(0), word(4)
}

// rangeEnd reports whether d is excluded and, if so, returns the last date of its range.
func (o excludedDates) rangeEnd(d Day) (last Day, off bool) {
	ranges := o.ranges.Value()
	i := sort.Search(len(ranges)/8, func(i int) bool { _, last := rangeAt(ranges, i); return last >= d })
	if 8*i == len(ranges) {
		return 0, false
	}
	first, last := rangeAt(ranges, i)
	return last, first <= d
}

// texts returns the ranges in their stored format: "2026-12-25" or "2026-12-24/2026-12-26".
func (o excludedDates) texts() []string {
	if o.empty() {
		return nil
	}
	ranges := o.ranges.Value()
	list := make([]string, len(ranges)/8)
	for i := range list {
		first, last := rangeAt(ranges, i)
		if list[i] = first.String(); last != first {
			list[i] += "/" + last.String()
		}
	}
	return list
}

// parseExcludedDates parses the format returned by texts.
func parseExcludedDates(texts []string) (excludedDates, error) {
	days := make([]DayOff, len(texts))
	for i, text := range texts {
		first, last, several := strings.Cut(text, "/")
		var err error
		if days[i].Day, err = ParseDay(first); err == nil && several {
			days[i].Last, err = ParseDay(last)
		}
		if err != nil {
			return excludedDates{}, err
		}
	}
	return mergeDays(days)
}

// excluding returns s with its excluded dates replaced by o.
func (s Schedule) excluding(o excludedDates) Schedule {
	s.excluded = o
	return s
}

// withoutExclusions returns s without any excluded dates.
func (s Schedule) withoutExclusions() Schedule { return s.excluding(excludedDates{}) }

// excludedUntil reports whether t falls on an excluded date and, if so, returns the time at which
// the excluded range ends.
func (s Schedule) excludedUntil(t time.Time) (end time.Time, off bool) {
	if s.excluded.empty() {
		return time.Time{}, false
	}
	zone := time.UTC
	if s.kind == scheduleCron {
		spec := s.cron.Value()
		zone = spec.Location()
	}
	last, off := s.excluded.rangeEnd(DayOf(t.In(zone).Date()))
	return (last + 1).In(zone), off
}

// skipExcluded returns the first fire time at or after f that is not on an excluded date.
func (s Schedule) skipExcluded(f time.Time) time.Time {
	for !f.IsZero() {
		end, off := s.excludedUntil(f)
		if !off {
			return f
		}
		before := end.Add(-time.Millisecond)
		if before.Before(f) { // a clock change at midnight
			before = f
		}
		f = s.nextIgnoringExclusions(before)
	}
	return f
}

// stride returns the constant interval between fire times. It returns 0 if the interval varies, in
// which case fire times must be counted one by one.
func (s Schedule) stride() micros {
	if !s.excluded.empty() {
		return 0
	}
	return s.period()
}

// calendars validates [Job.DaysOff].
func (c *validator) calendars(j *Job) {
	if len(j.DaysOff) > maxCalendars {
		c.field("days_off", fmt.Sprintf("the job lists %d calendars", len(j.DaysOff)), fmt.Sprintf("list at most %d", maxCalendars))
		return
	}
	for _, name := range j.DaysOff {
		c.name("days_off", name, maxName)
	}
	if len(j.DaysOff) > 0 && j.Schedule.kind == scheduleAt {
		c.field("days_off", "this field does not apply to a one-off or manual schedule", "remove it")
	}
}
