package daysoff

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core"
)

// latest removes events that a higher SEQUENCE of the same UID and occurrence supersedes.
func latest(events []*event) []*event {
	type key struct {
		uid        string
		occurrence int64
	}
	highest := map[key]int{}
	for _, e := range events {
		k := key{e.uid, e.recurrenceID.Unix()}
		highest[k] = max(highest[k], e.sequence)
	}
	return slices.DeleteFunc(events, func(e *event) bool {
		return e.uid != "" && e.sequence < highest[key{e.uid, e.recurrenceID.Unix()}]
	})
}

// addEvents converts events to excluded dates.
func (b *builder) addEvents(events []*event) {
	events = latest(events)
	overrides := map[string][]*event{} // by UID
	for _, e := range events {
		if e.override && e.uid != "" {
			overrides[e.uid] = append(overrides[e.uid], e)
		}
	}
	for _, e := range events {
		switch {
		case b.full():
			return
		case !b.selected(e.name, string(e.details)), e.status == "CANCELLED":
		case e.override:
			b.addEvent(e, nil)
		default:
			b.addEvent(e, overrides[e.uid])
		}
	}
}

// addEvent adds the dates that an event covers. It reports the event's errors only if the event
// could cover a whole day.
func (b *builder) addEvent(e *event, overrides []*event) {
	s, problem := b.span(e)
	if problem == "" && s.days == 0 && !e.badTimes {
		b.skipPartialDay(e.name)
		return
	}
	repeats := len(e.rules)+len(e.rdates) > 0
	if !repeats && e.start.given() && e.end.given() && max(e.start.day(), e.end.day()) < b.since && len(e.errs) == 0 {
		return
	}
	b.errs, e.errs = append(b.errs, e.errs...), nil
	if problem != "" {
		remedy := "fix the event and export the calendar again"
		if problem == needsZone {
			remedy = "specify the time zone, which is --tz on the command line"
		}
		b.fail(e.line, fmt.Sprintf("the event %q %s", e.name, problem), remedy)
		return
	}
	if !b.spend(e.line, len(overrides)*occurrenceCost) {
		return
	}
	for _, o := range overrides {
		e.exdates = append(e.exdates, o.recurrenceID)
		b.errs, o.errs = append(b.errs, o.errs...), nil
	}
	before := len(b.file.Days)
	b.repeat(e, s)
	if len(b.file.Days) > before {
		if e.status != "" && e.status != "CONFIRMED" {
			b.warn("events with this status are treated as confirmed", e.status)
		}
		b.warnOfWorkingDay(e.name, string(e.details))
	}
}

func (b *builder) skipPartialDay(name string) {
	f := &b.file
	if f.Hours++; name != "" && len(f.Names) < maxNames && !slices.Contains(f.Names, name) {
		f.Names = append(f.Names, name)
	}
}

// add adds n consecutive days starting at first. It omits days before b.since.
func (b *builder) add(first core.Day, n int, name string) {
	last := first + core.Day(n-1)
	if last < b.since {
		return
	}
	off := core.DayOff{Day: max(first, b.since), Name: name}
	if last > off.Day {
		off.Last = last
	}
	b.file.Days = append(b.file.Days, off)
}
