package daysoff

import (
	"bytes"
	"iter"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// readEvents reads an iCalendar file, which may contain several calendars.
func (b *builder) readEvents(text []byte, now time.Time) {
	b.since, b.horizon = core.DayOf(now.Year()-1, time.January, 1), core.DayOf(now.Year()+horizonYears, time.December, 31)
	var (
		events []*event
		e      *event
		open   []int // start lines of the open components
		within int   // length of open when the current event began
	)
	for number, line := range contentLines(text) {
		if !b.spend(number, propertyCost) {
			return
		}
		name, value, _ := strings.Cut(line, ":")
		switch strings.ToUpper(name) {
		case "BEGIN":
			b.component(number, value)
			if e == nil && strings.EqualFold(strings.TrimSpace(value), "VEVENT") {
				e, within = &event{line: number}, len(open)
			}
			if open = append(open, number); len(open) > maxNested {
				b.fail(number, "the calendar's components are nested too deeply", exportAgain)
				return
			}
			continue
		case "END":
			if len(open) == 0 {
				b.fail(number, "END has no matching BEGIN", exportAgain)
				return
			}
			if open = open[:len(open)-1]; e != nil && len(open) == within {
				events, e = append(events, e), nil
			}
			continue
		}
		if e != nil && len(open) == within+1 { // skip nested components such as alarms
			b.parseProperty(e, number, line)
		} else if len(open) <= 1 {
			b.calendarProperty(number, line)
		}
	}
	if len(open) > 0 {
		b.fail(open[len(open)-1], "BEGIN has no matching END, so the file is truncated", exportAgain)
		return
	}
	b.addEvents(events)
}

const (
	maxNested   = 10
	exportAgain = "export or download the file again"
)

// contentLines iterates over the unfolded content lines of an iCalendar file, with the line number
// at which each starts. It unfolds bytes, because a fold can split a UTF-8 sequence.
func contentLines(text []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		var whole []byte
		begun, number := 0, 0
		for line := range bytes.Lines(text) {
			number++
			line = bytes.TrimSuffix(line, []byte("\n"))
			if len(line) == 0 {
				continue
			}
			if begun > 0 && (line[0] == ' ' || line[0] == '\t') {
				whole = append(whole, line[1:]...)
				continue
			}
			if begun > 0 && !yield(begun, string(whole)) {
				return
			}
			whole, begun = append(whole[:0], line...), number
		}
		if begun > 0 {
			yield(begun, string(whole))
		}
	}
}
