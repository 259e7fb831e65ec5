package cron

import (
	"math"
	"time"
)

// A zoneSpan is an interval [start, end) of Unix seconds during which a time zone has a constant
// UTC offset.
type zoneSpan struct{ start, end, offset int64 }

// span returns the zoneSpan that contains the instant u. Adjacent spans may have the same offset.
func (c *Spec) span(u int64) zoneSpan {
	if c.loc == time.UTC {
		return zoneSpan{math.MinInt64, math.MaxInt64, 0}
	}
	t := time.Unix(u, 0).In(c.loc)
	_, offset := t.Zone()
	s := zoneSpan{math.MinInt64, math.MaxInt64, int64(offset)}
	start, end := t.ZoneBounds()
	if !start.IsZero() {
		s.start = start.Unix()
	}
	if !end.IsZero() {
		s.end = end.Unix()
	}
	if s.end <= u {
		// Beyond the zone's transition table, the standard library assumes that each year has 365
		// days. On 31 December of a leap year, ZoneBounds therefore returns an end in the past. No
		// clock change happens on that day, so extend the span to the end of the day.
		s.end = (floorDiv(u, daySeconds) + 1) * daySeconds
	}
	return s
}

// farSeconds is an upper bound on the difference between any two UTC offsets of one zone. Offsets
// range from -16 to +15 hours. The largest single change is one day, when a zone moves across the
// date line.
const farSeconds = 2 * daySeconds

// Next returns the first fire time later than after, in Unix seconds. It is the only place that
// implements the rules for clock changes such as daylight saving time.
//
// An expression with fixed hours fires at the first instant when the local clock reaches or passes
// a matching time. If a clock change skips matching times, the expression fires once, at the
// change. If a clock change repeats a matching time, the expression fires only at the first
// occurrence.
//
// An expression whose hour is "*" or has a step follows elapsed time instead. It fires whenever the
// local clock shows a matching time, so it does not fire for a skipped time and fires twice for a
// repeated time.
func (c *Spec) Next(after int64) (int64, bool) {
	if c.realTime {
		return c.nextReal(after + 1)
	}
	return c.nextNamed(after)
}

// nextReal returns the first instant at or after u whose wall-clock time matches.
func (c *Spec) nextReal(u int64) (int64, bool) {
	origin := u
	limit := origin + searchYears*366*daySeconds // the expression may match only times that the zone skips every year
	for u < limit {
		s := c.span(u)
		wall, ok := c.match(u + s.offset)
		if !ok {
			return 0, false
		}
		if wall-s.offset < s.end {
			return wall - s.offset, true
		}
		u = s.end
		if u > origin+farSeconds { // close to origin, a backward clock change may repeat an earlier match
			u = max(u, wall-farSeconds)
		}
	}
	return 0, false
}

// nextNamed returns the first instant later than after at which the local clock reaches or passes a
// matching time that it has not reached before.
func (c *Spec) nextNamed(after int64) (int64, bool) {
	s := c.span(after)
	reached := after + s.offset // the latest wall-clock time shown so far
	for p := s; p.start > after-farSeconds; {
		p = c.span(p.start - 1)
		reached = max(reached, p.end-1+p.offset)
	}
	wall, ok := c.match(reached + 1)
	if !ok {
		return 0, false
	}
	if wall-s.offset < s.end {
		return wall - s.offset, true
	}
	return c.reached(wall, max(s.end, wall-farSeconds)), true
}

// Reached returns the first instant at which the clock in loc reaches or passes a wall-clock time.
// Both are in Unix seconds, and wall is counted as if the zone were UTC.
func Reached(wall int64, loc *time.Location) int64 {
	c := Spec{loc: loc}
	return c.reached(wall, wall-farSeconds)
}

// reached is like Reached, but returns no instant before u.
func (c *Spec) reached(wall, u int64) int64 {
	for {
		s := c.span(u)
		if fire := max(u, wall-s.offset); fire < s.end {
			return fire
		}
		u = s.end
	}
}
