package daysoff

import (
	"cmp"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A span describes the whole days that the first occurrence of an event covers.
type span struct {
	first core.Day
	days  int

	start core.Day      // the day of DTSTART, to which recurrence rules refer
	clock time.Duration // the time of day of DTSTART
}

// midnight moves the UTC start time of an occurrence back to the start of its day.
func (s span) midnight(m moment) moment {
	if m.utc {
		m.Time = m.Add(-s.clock)
	}
	return m
}

// shortestDay is the length of the day on which daylight saving time starts.
const shortestDay = 23 * time.Hour

func (b *builder) span(e *event) (s span, problem string) {
	if !e.start.given() {
		return s, "has no start date (DTSTART)"
	}
	end, known := e.ends()
	switch allDay := e.start.date || e.allDay; {
	case !known:
		return s, fmt.Sprintf("has the invalid duration %q", timetext.Clip(e.length))
	case !allDay && end.Sub(e.start.Time).Abs() < shortestDay:
		return s, ""
	case end.Before(e.start.Time):
		return s, "ends before it begins"
	case allDay:
		first := e.start.day()
		return span{first: first, start: first, days: max(1, int(moment{Time: roundUp(end), utc: e.start.utc}.day()-first))}, ""
	}
	return b.timedSpan(e, roundUp(end))
}

const needsZone = "is written in UTC, so its local days are unknown"

// timedSpan returns the days that an event with times covers from midnight to midnight.
func (b *builder) timedSpan(e *event, end time.Time) (s span, problem string) {
	start := e.start.Time
	s = span{start: dayOf(start), clock: start.Sub(dayOf(start).In(time.UTC))}
	switch zone := cmp.Or(b.zone, b.fileZone); {
	case e.end.given() && (e.start.utc != e.end.utc || e.startZone != e.endZone):
		b.warn("these events start and end in different time zones, and their times are taken as written", e.name)
	case !e.start.utc || atMidnight(start) && atMidnight(end):
	case zone == nil:
		return s, needsZone
	default:
		start, end = start.In(zone), roundUp(end.In(zone))
	}
	if s.first = dayOf(start); !atMidnight(start) {
		s.first++
	}
	s.days = max(0, int(dayOf(end)-s.first))
	if s.days > 0 && (!atMidnight(start) || !atMidnight(end)) {
		b.warn("these events start or end during a day, and only their whole days count", e.name)
	}
	return s, ""
}

// roundUp treats 23:59 as the end of the day.
func roundUp(end time.Time) time.Time {
	if end.Hour() == 23 && end.Minute() == 59 {
		return end.Truncate(time.Minute).Add(time.Minute)
	}
	return end
}
