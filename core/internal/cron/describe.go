package cron

import (
	"math"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/timetext"
)

// PeriodWords formats a period of ms milliseconds for use after the word "every". It omits a count
// of 1, so it returns "minute" rather than "1 minute".
func PeriodWords(ms int64) string {
	units := []struct {
		name string
		ms   int64
	}{{"day", 24 * 3600 * 1000}, {"hour", 3600 * 1000}, {"minute", 60 * 1000}, {"second", 1000}, {"millisecond", 1}}
	larger := int64(math.MaxInt64)
	for _, u := range units {
		n := ms / u.ms
		if n == 0 || ms%u.ms != 0 || n >= 100 && ms > larger {
			larger = u.ms
			continue
		}
		switch {
		case n > 1:
			return strconv.FormatInt(n, 10) + " " + u.name + "s"
		case u.name == "day":
			return "24 hours" // not "day", because a calendar day can have 23 hours
		}
		return u.name
	}
	return timetext.Short(time.Duration(ms) * time.Millisecond)
}

// Words describes in English when the expression fires. The description omits the time zone.
func (c *Spec) Words() string {
	days := c.dayWords()
	times, always := c.timeWords(days == everyDay)
	if always && days == everyDay {
		return times
	}
	return times + ", " + days
}

// unitWords describes a set of hours, minutes or seconds, for example "every hour", "hour 9" or
// "the hours 9 to 17".
func unitWords(unit string, set uint64, size int) string {
	switch bits.OnesCount64(set) {
	case size:
		return "every " + unit
	case 1:
		return unit + " " + strconv.Itoa(bits.TrailingZeros64(set))
	}
	return "the " + unit + "s " + setWords(set, strconv.Itoa)
}

// setWords lists the members of a set. It abbreviates three or more consecutive values, and five or
// more evenly spaced values, as a range.
func setWords(set uint64, name func(int) string) string {
	first, last := bits.TrailingZeros64(set), 63-bits.LeadingZeros64(set)
	if step := stepOf(set); step > 1 && bits.OnesCount64(set) > 4 {
		return name(first) + " to " + name(last) + " in steps of " + strconv.Itoa(step)
	}
	var items []string
	for ; set != 0; set &= set - 1 {
		low := bits.TrailingZeros64(set)
		run := bits.TrailingZeros64(^(set >> low))
		if run < 3 {
			items = append(items, name(low))
			continue
		}
		items = append(items, name(low)+" to "+name(low+run-1))
		set &^= 1<<(low+run-1) - 1 // the loop's post statement clears the last bit of the range
	}
	return andWords(items)
}

// stepOf returns the distance between adjacent members of a set, or 0 if the members are not evenly
// spaced.
func stepOf(set uint64) int {
	first := bits.TrailingZeros64(set)
	rest := set >> first &^ 1
	if rest == 0 {
		return 0
	}
	step := bits.TrailingZeros64(rest)
	for i := first; i < 64; i += step {
		if set>>i&1 == 0 {
			break
		}
		set &^= 1 << i
	}
	if set != 0 {
		return 0
	}
	return step
}

// andWords joins items as an English list: "a", "a and b" or "a, b and c".
func andWords(items []string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	last := len(items) - 1
	return strings.Join(items[:last], ", ") + " and " + items[last]
}
