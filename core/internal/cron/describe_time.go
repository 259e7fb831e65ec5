package cron

import (
	"fmt"
	"math/bits"
	"strconv"
)

const allHours = 1<<24 - 1

// timeWords describes the times of day at which the expression fires. Set daily if the expression
// fires on every day; a range of times may then extend past midnight.
//
// The always result reports that the times repeat all day, in which case the caller can omit "every
// day".
func (c *Spec) timeWords(daily bool) (text string, always bool) { //nolint:revive // the flag describes the expression and does not select a mode
	if n := bits.OnesCount64(c.second) * bits.OnesCount64(c.minute) * bits.OnesCount32(c.hour); n <= 4 {
		var items []string
		for t, ok := c.clock(0); ok; t, ok = c.clock(t + 1) {
			items = append(items, c.clockWords(t))
		}
		return "at " + andWords(items), false
	}
	step, runs := c.clockRuns()
	if len(runs) == 0 {
		return c.fieldWords(), c.hour == allHours
	}
	first, last := runs[0].first, runs[len(runs)-1].last
	joined := last+step == first+daySeconds
	if len(runs) == 1 && joined {
		return "every " + PeriodWords(int64(step)*1000) + c.offsetWords(first, step), true
	}
	if joined && daily { // merge the ranges across midnight, as in "from 22:00 to 02:00"
		runs[0].first = runs[len(runs)-1].first
		runs = runs[:len(runs)-1]
	}
	return c.runWords(step, runs), false
}

// A clockRun is a range of evenly spaced fire times within a day, in seconds since midnight.
type clockRun struct{ first, last int }

// clockRuns splits the fire times of a day into at most three ranges that share the same step. It
// returns no ranges if more than three would be needed.
func (c *Spec) clockRuns() (step int, runs []clockRun) {
	each, minutes := 0, *c
	if step = stepOf(c.second); step > 0 && 60%step == 0 && bits.OnesCount64(c.second) == 60/step {
		each, minutes.second = 60-step, c.second&-c.second // iterate by minute to avoid visiting all 86,400 seconds
	} else if step = minutes.leastGap(); step == 0 {
		return 0, nil
	}
	for t, ok := minutes.clock(0); ok; t, ok = minutes.clock(t + 1) {
		if n := len(runs); n > 0 && runs[n-1].last+step == t {
			runs[n-1].last = t + each
			continue
		}
		if len(runs) == 3 {
			return step, nil
		}
		runs = append(runs, clockRun{t, t + each})
	}
	return step, runs
}

// leastGap returns the shortest interval between two fire times of a day, in seconds. It returns 0
// if the day has more than 1,440 fire times.
func (c *Spec) leastGap() int {
	least := daySeconds
	before, n := -daySeconds, 0
	for t, ok := c.clock(0); ok; t, ok = c.clock(t + 1) {
		if n++; n > 24*60 {
			return 0
		}
		least, before = min(least, t-before), t
	}
	return least
}

// runWords describes ranges of fire times, for example "every hour from 08:00 to 12:00 and from
// 14:00 to 18:00". It describes a range with a single time as "at 20:00".
func (c *Spec) runWords(step int, runs []clockRun) string {
	items := make([]string, 0, len(runs))
	stepWritten := false
	for _, r := range runs {
		switch {
		case r.first == r.last:
			items = append(items, "at "+c.clockWords(r.first))
			continue
		case !stepWritten:
			items = append(items, "every "+PeriodWords(int64(step)*1000)+" from "+c.clockWords(r.first)+" to "+c.clockWords(r.last))
		default:
			items = append(items, "from "+c.clockWords(r.first)+" to "+c.clockWords(r.last))
		}
		stepWritten = true
	}
	return andWords(items)
}

// offsetWords describes the offset of the first fire time within the day, hour or minute. It
// returns "" if the offset is zero.
func (c *Spec) offsetWords(first, step int) string {
	switch {
	case first == 0:
		return ""
	case step == 60:
		return " at second " + strconv.Itoa(first)
	case step == 3600 && first%60 == 0:
		return fmt.Sprintf(" at :%02d", first/60)
	case step < 3600 && first%60 == 0:
		return fmt.Sprintf(" from :%02d", first/60)
	}
	return " from " + c.clockWords(first)
}

// fieldWords describes the second, minute and hour fields separately. It is the fallback when no
// shorter description fits.
func (c *Spec) fieldWords() string {
	hours := " of " + unitWords("hour", uint64(c.hour), 24)
	if c.second != 1 {
		return "at " + unitWords("second", c.second, 60) + " of " + unitWords("minute", c.minute, 60) + hours
	}
	past := func(minute int) string { return fmt.Sprintf(":%02d", minute) }
	if step := stepOf(c.minute); step != 0 && bits.OnesCount64(c.minute) > 4 {
		return "every " + PeriodWords(int64(step)*60_000) + " from " + past(bits.TrailingZeros64(c.minute)) +
			" to " + past(63-bits.LeadingZeros64(c.minute)) + hours
	}
	return "at " + setWords(c.minute, past) + hours
}

// clockWords formats a time of day. It includes seconds unless the expression fires only at second
// 0.
func (c *Spec) clockWords(t int) string {
	if c.second == 1 {
		return fmt.Sprintf("%02d:%02d", t/3600, t/60%60)
	}
	return fmt.Sprintf("%02d:%02d:%02d", t/3600, t/60%60, t%60)
}
