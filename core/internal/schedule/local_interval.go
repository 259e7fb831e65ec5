package schedule

import (
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/cron"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

const dayMillis = 24 * 60 * 60 * 1000

// localLayout is the format of an anchor in front of its zone.
const localLayout = "2006-01-02 15:04:05.999"

// inZoneOf gives an Every schedule the time zone of its anchor t, if that is a named zone.
func (s Schedule) inZoneOf(t time.Time) Schedule {
	s.zone = ""
	name := t.Location().String()
	zone, bad := timetext.Zone(name)
	if s.problem != "" || bad != nil || name == "UTC" {
		return s
	}
	_, offset := t.Zone()
	if _, named := t.In(zone).Zone(); named != offset { // a fixed offset, such as one that time.Parse has named "CET"
		return s
	}

	s.zone = name
	if _, bad := readInstant("from", s.anchorText()); bad != nil { // the local time occurs twice
		return s.withError(bad.Problem, bad.Remedy)
	}
	return s
}

// anchorText returns the anchor of an Every schedule in the format that readInstant accepts.
func (s Schedule) anchorText() string {
	if s.zone == "" {
		return formatInstant(s.at)
	}
	local := time.UnixMilli(s.at).In(s.Location()).Format(localLayout)
	if s.at%time.Minute.Milliseconds() == 0 {
		local = strings.TrimSuffix(local, ":00")
	}
	return local + " " + s.zone
}

// countsLocalDays reports whether s is an interval of whole days in a time zone. Its fire times keep
// their local time of day when the clocks change.
func (s Schedule) countsLocalDays() bool {
	return s.kind == scheduleEvery && s.zone != "" && s.every%dayMillis == 0
}

// intervalText returns the interval of an Every schedule. Local days vary in length, so they are not
// written as hours. Fixed intervals are, because the oldest releases cannot parse days.
func (s Schedule) intervalText() string {
	const week = 7
	switch days := s.every / dayMillis; {
	case !s.countsLocalDays():
		return timetext.Short(time.Duration(s.every) * time.Millisecond)
	case days%week == 0:
		return strconv.FormatInt(days/week, 10) + "w"
	default:
		return strconv.FormatInt(days, 10) + "d"
	}
}

// nextLocalDay is nextEvery for a schedule that counts local days. after must not precede the anchor.
func (s Schedule) nextLocalDay(after int64) int64 {
	zone := s.Location()
	_, offset := time.UnixMilli(s.at).In(zone).Zone()
	first := s.at + int64(offset)*1000 // as shown on the local clock

	// Start an interval early, because the clocks may have changed by up to a day since the anchor.
	for n := max((after-s.at)/s.every-1, 0); ; n++ {
		wall := first + n*s.every
		if fire := cron.Reached(wall/1000, zone)*1000 + wall%1000; fire > after {
			return fire
		}
	}
}

// IntervalDependsOnZone reports whether the time zone of an interval affects the fire times of s or
// of one of its parts.
func (s Schedule) IntervalDependsOnZone() bool {
	for part := range s.eachPart() {
		if part.IntervalDependsOnZone() {
			return true
		}
	}
	return s.countsLocalDays() || s.kind == scheduleEvery && s.zone != "" && !s.excluded.Empty()
}
