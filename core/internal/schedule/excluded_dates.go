package schedule

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"
	"unique"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/storetype"
)

// ExcludedDates is a sorted list of merged date ranges on which a schedule does not fire. Each
// range is encoded as two 4-byte numbers in an interned string. This keeps schedules comparable and
// costs nothing for a schedule without exclusions. The zero value excludes no dates.
type ExcludedDates struct{ ranges unique.Handle[string] }

// maxRanges limits the merged date ranges of a job's calendars, because each job definition stores
// its own copy.
const maxRanges = 4000

// MergeDays sorts calendar entries and merges overlapping or adjacent ranges.
func MergeDays(days []DayRange) (ExcludedDates, error) {
	if len(days) == 0 {
		return ExcludedDates{}, nil
	}
	sorted := slices.SortedFunc(slices.Values(days), func(a, b DayRange) int { return cmp.Compare(a.Day, b.Day) })
	var b []byte
	first := Day(0)
	last := Day(-1)
	add := func() {
		if last >= first {
			b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, uint32(first)), uint32(last))
		}
	}
	for _, o := range sorted {
		if o.Day > last+1 {
			add()
			first = o.Day
		}
		last = max(last, o.Day, o.Last)
	}
	add()
	if n := len(b) / 8; n > maxRanges {
		return ExcludedDates{}, &storetype.FieldError{
			Field:   "days_off",
			Problem: fmt.Sprintf("the calendars contain %d separate dates or ranges in total", n),
			Remedy:  fmt.Sprintf("use at most %d", maxRanges),
		}
	}
	return ExcludedDates{unique.Make(string(b))}, nil
}

// Empty reports whether no date is excluded.
func (o ExcludedDates) Empty() bool { return o == ExcludedDates{} }

// rangeAt returns the i-th range.
func rangeAt(ranges string, i int) (first, last Day) {
	word := func(k int) Day {
		r := ranges[8*i+k:]
		return Day(uint32(r[0])<<24 | uint32(r[1])<<16 | uint32(r[2])<<8 | uint32(r[3]))
	}
	return word(0), word(4)
}

// rangeEnd reports whether d is excluded and, if so, returns the last date of its range.
func (o ExcludedDates) rangeEnd(d Day) (last Day, off bool) {
	ranges := o.ranges.Value()
	i := sort.Search(len(ranges)/8, func(i int) bool {
		_, last := rangeAt(ranges, i)
		return last >= d
	})
	if 8*i == len(ranges) {
		return 0, false
	}
	first, last := rangeAt(ranges, i)
	return last, first <= d
}

// Texts returns the ranges in their stored format: "2026-12-25" or "2026-12-24/2026-12-26".
func (o ExcludedDates) Texts() []string {
	if o.Empty() {
		return nil
	}
	ranges := o.ranges.Value()
	list := make([]string, len(ranges)/8)
	for i := range list {
		first, last := rangeAt(ranges, i)
		list[i] = first.String()
		if last != first {
			list[i] += "/" + last.String()
		}
	}
	return list
}

// ParseExcludedDates parses the format returned by [ExcludedDates.Texts].
func ParseExcludedDates(texts []string) (ExcludedDates, error) {
	days := make([]DayRange, len(texts))
	for i, text := range texts {
		first, last, several := strings.Cut(text, "/")
		var err error
		days[i].Day, err = ParseDay(first)
		if err == nil && several {
			days[i].Last, err = ParseDay(last)
		}
		if err != nil {
			return ExcludedDates{}, err
		}
	}
	return MergeDays(days)
}

// Exclusions returns the dates on which s does not fire.
func (s Schedule) Exclusions() ExcludedDates { return s.excluded }

// Excluding returns s with its excluded dates replaced by dates.
func (s Schedule) Excluding(dates ExcludedDates) Schedule {
	s.excluded = dates
	return s
}

// WithoutExclusions returns s without any excluded dates.
func (s Schedule) WithoutExclusions() Schedule { return s.Excluding(ExcludedDates{}) }

// ExcludedUntil reports whether t falls on an excluded date and, if so, returns the time at which
// the excluded range ends. It does not apply to a union, whose parts can have different time zones.
func (s Schedule) ExcludedUntil(t time.Time) (end time.Time, off bool) {
	if s.excluded.Empty() {
		return time.Time{}, false
	}
	zone := time.UTC
	if s.kind != scheduleUnion {
		zone = s.Location()
	}
	last, off := s.excluded.rangeEnd(DayOf(t.In(zone).Date()))
	return (last + 1).In(zone), off
}

// Excludes reports whether the excluded dates remove the given fire time. For a union, they must
// remove it from every part that fires at that time.
func (s Schedule) Excludes(fire time.Time) bool {
	if s.kind != scheduleUnion || s.excluded.Empty() {
		_, off := s.ExcludedUntil(fire)
		return off
	}
	before := fire.Add(-time.Millisecond)
	return s.WithoutExclusions().Next(before).Equal(fire) && !s.Next(before).Equal(fire)
}

// skipExcluded returns the first fire time at or after f that is not on an excluded date.
func (s Schedule) skipExcluded(f time.Time) time.Time {
	for !f.IsZero() {
		end, off := s.ExcludedUntil(f)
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

// Stride returns the constant interval between fire times. It returns 0 if the interval varies, in
// which case fire times must be counted one by one.
func (s Schedule) Stride() clock.Micros {
	if !s.excluded.Empty() || s.countsLocalDays() {
		return 0
	}
	return s.Period()
}
