package cron

import (
	"fmt"
	"math/bits"
	"strconv"
	"strings"
	"time"
)

const (
	everyDay  = "every day"
	allDates  = 1<<32 - 2
	allDays   = 1<<7 - 1
	allMonths = 1<<13 - 2
	oddDates  = 0xaaaaaaaa
	evenDates = 0x55555554
)

// dayWords describes the days on which the expression fires.
func (c *Spec) dayWords() string {
	in, of := monthWords(c.month)
	byDate, byWeekday := c.dom != allDates, c.dow != allDays
	switch {
	case !byDate && !byWeekday, c.either && byDate != byWeekday:
		return everyDay + in
	case !byWeekday:
		return "on " + c.dateWords(of)
	case !byDate:
		return c.weekWords(in, of)
	case c.either:
		week := c.weekWords(in, of)
		if !strings.HasPrefix(week, "every ") && !strings.HasPrefix(week, "on ") {
			week = "every day from " + week
		}
		return "on " + c.dateWords(of) + " and " + week
	}
	return c.weekWords(in, of) + ", but only on " + c.dateWords(" of the month")
}

// monthWords describes a set of months in two forms. The in form follows "every day" (" in March"),
// and the of form follows a date such as "the 1st" (" of March").
func monthWords(set uint16) (in, of string) {
	if set == allMonths {
		return "", " of the month"
	}
	if low, n := runOf(uint32(set>>1), 12); n >= 3 { // the range can wrap around, as in "November to February"
		in = fmt.Sprintf(" from %v to %v", time.Month(low+1), time.Month((low+n-1)%12+1))
		return in, " of every month" + in
	}
	var names []string
	for m := time.January; m <= time.December; m++ {
		if set>>m&1 != 0 {
			names = append(names, m.String())
		}
	}
	months := andWords(names)
	return " in " + months, " of " + months
}

// runOf returns the first member and the length of a set whose members are consecutive. The range
// may wrap around from size-1 to 0. It returns 0, 0 for any other set.
func runOf(set uint32, size int) (low, n int) {
	all := uint32(1)<<size - 1
	for low = range size {
		rotated := (set>>low | set<<(size-low)) & all
		if rotated&1 != 0 && rotated>>(size-1)&1 == 0 && rotated&(rotated+1) == 0 {
			return low, bits.OnesCount32(rotated)
		}
	}
	return 0, 0
}

// dateWords describes the day-of-month field, for example "the 1st and 15th of the month".
func (c *Spec) dateWords(of string) string {
	var items []string
	switch {
	case c.dom == oddDates:
		items = append(items, "the odd days")
	case c.dom == evenDates:
		items = append(items, "the even days")
	case stepOf(uint64(c.dom)) > 1 && bits.OnesCount32(c.dom) > 4:
		items = append(items, fmt.Sprintf("every %s day from the %s to the %s", ordinal(stepOf(uint64(c.dom))),
			ordinal(bits.TrailingZeros32(c.dom)), ordinal(31-bits.LeadingZeros32(c.dom))))
	case c.dom != 0:
		items = append(items, "the "+setWords(uint64(c.dom), ordinal))
	}
	for set := c.fromEnd; set != 0; set &= set - 1 {
		switch n := bits.TrailingZeros32(set); n {
		case 0:
			items = append(items, "the last day")
		case 1:
			items = append(items, "the day before the last")
		default:
			items = append(items, "the "+ordinal(n)+" day before the last")
		}
	}
	if c.lastWeekday {
		items = append(items, "the last weekday")
	}
	if len(items) > 0 {
		items = []string{andWords(items) + of}
	}
	if c.nearest != 0 {
		near := "the weekday"
		if c.nearest&(c.nearest-1) != 0 {
			near = "the weekdays"
		}
		items = append(items, near+of+" nearest the "+setWords(uint64(c.nearest), ordinal))
	}
	return andWords(items)
}

func ordinal(n int) string {
	suffix := "th"
	if n/10 != 1 {
		switch n % 10 {
		case 1:
			suffix = "st"
		case 2:
			suffix = "nd"
		case 3:
			suffix = "rd"
		}
	}
	return strconv.Itoa(n) + suffix
}

// weekWords describes the day-of-week field, for example "Monday to Friday" or "on the second
// Monday of the month".
func (c *Spec) weekWords(in, of string) string {
	var items, some []string
	if low, n := runOf(uint32(c.dow), 7); n >= 3 {
		items = append(items, fmt.Sprintf("%v to %v%s", time.Weekday(low), time.Weekday((low+n-1)%7), in))
	} else if c.dow != 0 {
		for d := 1; d <= 7; d++ { // list Monday first
			if c.dow>>(d%7)&1 != 0 {
				some = append(some, time.Weekday(d%7).String())
			}
		}
		items = append(items, "every "+andWords(some)+in)
	}
	if special := c.nthWords(); len(special) > 0 {
		items = append(items, "on "+andWords(special)+of)
	}
	return andWords(items)
}

// nthWords describes the n#k and nL items, for example "the first and third Monday" or "the last
// Friday".
func (c *Spec) nthWords() []string {
	names := []string{"", "first", "second", "third", "fourth", "fifth"}
	var items []string
	for d := 1; d <= 7; d++ {
		day := uint8(1) << (d % 7)
		if c.dow&day != 0 {
			continue // the expression already matches this weekday in every week
		}
		var which []string
		for k := 1; k < len(c.nth); k++ {
			if c.nth[k]&day != 0 {
				which = append(which, names[k])
			}
		}
		if c.lastDow&day != 0 {
			which = append(which, "last")
		}
		if len(which) > 0 {
			items = append(items, "the "+andWords(which)+" "+time.Weekday(d%7).String())
		}
	}
	return items
}
