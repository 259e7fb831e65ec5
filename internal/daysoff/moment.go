package daysoff

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// A moment is an iCalendar date or wall-clock time. It ignores the TZID for two reasons: a whole
// day runs from midnight to midnight in any zone, and calendar programs use nonstandard zone names.
type moment struct {
	time.Time // the wall-clock time, stored as if it were UTC

	date bool
	utc  bool // the time really is in UTC (it ends in Z)
}

func (m moment) given() bool { return !m.IsZero() }

// parseMoments parses the comma-separated value of a property such as DTSTART or EXDATE.
func parseMoments(value string) ([]moment, error) {
	var list []moment
	for text := range strings.SplitSeq(value, ",") {
		text, _, _ = strings.Cut(strings.TrimSpace(text), "/") // use only the start of a period
		m, err := readMoment(text)
		if err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	return list, nil
}

func readMoment(text string) (moment, error) {
	for _, form := range []struct {
		layout string
		moment
	}{{"20060102", moment{date: true}}, {"20060102T150405", moment{}}, {"20060102T150405Z", moment{utc: true}}} {
		if t, err := time.Parse(form.layout, strings.ToUpper(text)); err == nil && t.Year() > 0 {
			m := form.moment
			m.Time = t
			return m, nil
		}
	}
	return moment{}, fmt.Errorf("%q is not a valid date", timetext.Clip(text))
}

// day returns the day that begins at m. A UTC time is assumed to be midnight in some other zone,
// with an offset between -10 hours (Hawaii) and +13 hours (New Zealand in summer).
func (m moment) day() core.Day {
	const ahead = 13
	t := m.Time
	if m.utc {
		t = t.Add(ahead * time.Hour)
	}
	return dayOf(t)
}

// lastDay returns the last day that begins at or before m, which is the UNTIL value of a series.
// Many programs set UNTIL to one second before the next day begins.
func (m moment) lastDay() core.Day {
	if m.Second() == 59 && m.utc {
		return moment{Time: m.Add(time.Second), utc: true}.day() - 1
	}
	return m.day()
}

func dayOf(t time.Time) core.Day { return core.DayOf(t.Date()) }

// ends returns the wall-clock time at which the event ends. known is false if the event's DURATION
// is invalid.
func (e *event) ends() (end time.Time, known bool) {
	switch {
	case e.end.given():
		return e.end.Time, true
	case e.length == "":
		return e.start.Time, true
	}
	length, known := parseDuration(e.length)
	return e.start.Add(length), known
}

func yearOf(d core.Day) int { return d.In(time.UTC).Year() }

func atMidnight(t time.Time) bool { return t.Hour() == 0 && t.Minute() == 0 && t.Second() == 0 }

// parseDuration parses an iCalendar DURATION such as P1D, P1W or PT24H.
func parseDuration(text string) (time.Duration, bool) {
	days, hours, _ := strings.Cut(strings.TrimLeft(text, "+"), "T")
	if !strings.HasPrefix(days, "P") {
		return 0, false
	}
	var length time.Duration
	if days = days[1:]; days != "" {
		var n int
		var unit string
		if _, err := fmt.Sscanf(days, "%d%s", &n, &unit); err != nil || n < 0 || n > maxEntries || unit != "D" && unit != "W" {
			return 0, false
		}
		length = time.Duration(n) * 24 * time.Hour
		if unit == "W" {
			length *= 7
		}
	}
	if hours == "" {
		return length, days != ""
	}
	rest, err := time.ParseDuration(strings.ToLower(hours))
	return length + rest, err == nil && rest >= 0
}
