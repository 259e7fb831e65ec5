package daysoff

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	recur "github.com/teambition/rrule-go"

	"github.com/belfry-io/belfry/core"
)

const (
	// horizonYears is the number of years ahead for which recurring events are expanded.
	horizonYears = 10

	maxSeries     = 1000
	maxRuleLength = 2000 // bytes
)

// repeat adds the days of every occurrence of an event.
func (b *builder) repeat(e *event, s span) {
	if len(e.rules)+len(e.rdates) > 0 {
		if b.series++; b.series > maxSeries {
			b.fail(e.line, fmt.Sprintf("there are more than %d recurring events", maxSeries), "export a calendar that contains only the dates to exclude")
			return
		}
	}
	exdates := map[core.Day]bool{}
	for _, m := range e.exdates {
		exdates[s.midnight(m).day()] = true
	}
	add := func(day core.Day) {
		if !exdates[day] {
			b.add(day+s.first-s.start, s.days, e.name)
		}
	}
	for _, m := range e.rdates {
		if b.spend(e.line, occurrenceCost) {
			add(s.midnight(m).day())
		}
	}
	if len(e.rules) == 0 {
		add(s.start)
	}
	for _, p := range e.rules {
		if !b.spend(p.line, ruleCost) {
			return
		}
		r, err := readRule(p.text, s)
		if err == nil {
			err = b.expand(e, r, s.start, add)
		}
		if err != nil {
			b.fail(p.line, fmt.Sprintf("the event %q has an unsupported recurrence rule: %v", e.name, err), "write the event's dates as a plain list")
		}
	}
}

// A rule is a parsed RRULE whose UNTIL value has been converted to a date.
type rule struct {
	recur.ROption

	until core.Day // 0 if the rule has no UNTIL
}

func readRule(text string, s span) (*rule, error) {
	if len(text) > maxRuleLength {
		return nil, fmt.Errorf("the rule is longer than %d bytes", maxRuleLength)
	}
	r := &rule{}
	var rest []string
	for part := range strings.SplitSeq(strings.ToUpper(text), ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		switch key {
		case "", "BYHOUR", "BYMINUTE", "BYSECOND": // the time of day is irrelevant for whole days
		case "UNTIL":
			m, err := readMoment(value)
			if err != nil {
				return nil, err
			}
			r.until = s.midnight(m).lastDay()
		default:
			if part != "RSCALE=GREGORIAN" && part != "SKIP=OMIT" { // these parts only state the defaults
				rest = append(rest, part)
			}
		}
	}
	option, err := recur.StrToROption(strings.Join(rest, ";"))
	if err != nil {
		return nil, err
	}
	r.ROption = *option
	if err := r.check(); err != nil {
		return nil, err
	}
	return r, nil
}

// check rejects rules that the rrule library cannot handle and rules that repeat more than once a
// day.
func (r *rule) check() error {
	const longest = 1 << 20 // beyond any calendar's range, at any frequency
	r.Interval = min(r.Interval, longest)
	if r.Freq > recur.DAILY {
		return errors.New("the event repeats more than once a day")
	}
	if len(r.Byeaster) > 0 {
		return errors.New("BYEASTER is not part of the iCalendar standard")
	}
	for _, day := range r.Byweekday {
		const weeks = 5 // maximum number of weeks in a month
		if n := max(day.N(), -day.N()); n > weeks && (r.Freq == recur.MONTHLY || len(r.Bymonth) > 0) {
			return fmt.Errorf("the week number in BYDAY is out of range; no month has %d weeks", n)
		}
	}
	return nil
}

// cycle is the number of days in 400 years, after which the Gregorian calendar repeats.
const cycle = 146_097

// lastYear is the year at which the rrule library stops searching for the next occurrence. That
// search cannot be interrupted.
const lastYear = 9999

// cost estimates the work of searching the given number of days for occurrences. The result is
// capped at maxWork+1.
func (r *rule) cost(days core.Day) int {
	const valuesPerUnit, shortPeriod, position = 4, 8, 8
	values := len(r.Bymonth) + len(r.Bymonthday) + len(r.Byyearday) + len(r.Byweekno) + len(r.Byweekday)
	weight := 1 + values/valuesPerUnit + position*len(r.Bysetpos)
	if r.Freq >= recur.WEEKLY {
		weight += shortPeriod
	}
	return int(min(int64(days)*int64(weight), maxWork+1))
}

// expand calls add for each occurrence of r up to the horizon.
func (b *builder) expand(e *event, r *rule, first core.Day, add func(core.Day)) error {
	// Shift the dates toward lastYear by whole 400-year cycles. This preserves the occurrences and
	// shortens the search for a rule that never matches.
	shift := core.Day((lastYear - yearOf(b.horizon)) / 400 * cycle)
	end := core.DayOf(lastYear, time.December, 31) - shift
	last := min(b.horizon, cmp.Or(r.until, b.horizon))
	if first > last {
		b.warn(noOccurrence, e.name)
		return nil
	}
	r.Dtstart, r.Until = (first + shift).In(time.UTC), (end + shift).In(time.UTC)
	rule, err := recur.NewRRule(r.ROption)
	if err != nil || !b.spend(e.line, r.cost(end-first)) { // charge for the worst case in advance
		return err
	}
	next, found := rule.Iterator(), 0
	for t, ok := next(); ok && b.spend(e.line, occurrenceCost); t, ok = next() {
		day := dayOf(t) - shift
		if day <= last {
			if found++; found == 1 && day != first && first >= b.since {
				b.warn("the start date of these events does not match their recurrence rule and is left out", e.name)
			}
			add(day)
		}
		if day > last || found == r.Count {
			b.work -= r.cost(end - day)
			break
		}
	}
	if found == 0 {
		b.warn(noOccurrence, e.name)
	}
	return nil
}

const noOccurrence = "a recurrence rule of these events has no occurrence within the next ten years"
