// Package timetext parses human-written times, durations and time zones. Schedules, job files and
// flags all use it, so they accept the same formats.
//
// The package rejects ambiguous input, such as text whose meaning depends on the machine, on a
// clock change or on a regional date format. Each error suggests what to write instead.
package timetext

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

// An Error describes invalid input and how to correct it.
type Error struct {
	Problem, Remedy string
}

// Error returns "problem; remedy".
func (e *Error) Error() string { return e.Problem + "; " + e.Remedy }

// A Reader parses times. Its fields supply the context for incomplete input. The zero Reader
// accepts only absolute times that need no such context.
type Reader struct {
	Zone *time.Location // zone for times without a zone or offset; if nil, such times are rejected
	Now  time.Time      // base for "+10m", "tomorrow 09:00" and "18:00"; if zero, these are rejected
}

// example is a time that every Reader accepts. It appears in error messages.
const example = "2026-12-24T18:00:00+01:00"

// Time parses text and returns the instant in UTC. It accepts these formats:
//
//	2026-12-24T18:00:00+01:00, 2026-12-24 18:00 +01:00   with a UTC offset
//	2026-12-24 18:00 Europe/Paris, 2026-12-24 18:00      in the given zone, or in r.Zone
//	today 18:00, tomorrow 9am, 18:00                     a bare time is the next occurrence
//	+10m, -2h, in 10 minutes, 2 days ago                 relative to r.Now
//	1798131600, @1798131600, 1798131600000               Unix seconds or milliseconds
//
// Time rejects a local time that a clock change skips or repeats, and the error lists the possible
// instants. All errors have type [*Error].
func (r Reader) Time(text string) (time.Time, error) {
	t, err := r.TimeInZone(text)
	return t.UTC(), err
}

// TimeInZone is like [Reader.Time], but a local time keeps its time zone.
func (r Reader) TimeInZone(text string) (time.Time, error) {
	text = strings.Join(strings.Fields(text), " ")
	if t, err := time.Parse(time.RFC3339Nano, strings.ToUpper(text)); err == nil {
		return t.UTC(), nil
	}
	if t, ok := unix(text); ok {
		return t, nil
	}
	if d, ok := fromNow(text); ok {
		if r.Now.IsZero() {
			return time.Time{}, relativeTimeError(text)
		}
		return r.Now.Add(d).UTC(), nil
	}
	if rest, date, ok := strings.CutLast(text, " "); ok && dateAlone.MatchString(date) {
		text = date + " " + rest // move the date to the front, as for "18:00 tomorrow"
	}
	w, bad := parseWall(text)
	if bad != nil {
		return time.Time{}, bad
	}
	zone, bad := r.zoneOf(&w, text)
	if bad != nil {
		return time.Time{}, bad
	}
	if w.day != dated {
		if r.Now.IsZero() {
			return time.Time{}, relativeTimeError(text)
		}
		r.date(&w, zone)
	}
	t, bad := w.in(zone)
	if bad != nil {
		return time.Time{}, bad
	}
	return t, nil
}

// relativeTimeError returns the error for a relative time when the Reader has no current time.
func relativeTimeError(text string) *Error {
	return &Error{Problem: fmt.Sprintf("%q is a relative time, which is not allowed here", Clip(text)), Remedy: "write an absolute date and time, as in " + example}
}

// zoneOf returns the time zone in which to interpret w.
func (r Reader) zoneOf(w *wall, text string) (*time.Location, *Error) {
	switch {
	case w.zone == "" && r.Zone == nil:
		return nil, &Error{
			Problem: fmt.Sprintf("%q has no time zone", Clip(text)),
			Remedy:  fmt.Sprintf(`add a zone, as in "%s Europe/Paris", or a UTC offset, as in "%[1]s+01:00"`, Clip(text)),
		}
	case w.zone == "":
		return r.Zone, nil
	}
	if offset, ok := parseOffset(w.zone); ok {
		return offset, nil
	}
	zone, err := Zone(w.zone)
	if err != nil {
		return nil, err
	}
	if r.Zone != nil && r.Zone.String() != zone.String() {
		return nil, &Error{Problem: fmt.Sprintf("%q conflicts with the time zone %s, which was specified separately", Clip(text), r.Zone), Remedy: "specify only one time zone"}
	}
	return zone, nil
}

// date fills in the date of w, which has only a time of day or a relative day such as "tomorrow".
func (r Reader) date(w *wall, zone *time.Location) {
	now := r.Now.In(zone)
	set := func(days int) {
		w.year, w.month, w.date = time.Date(now.Year(), now.Month(), now.Day()+days, 12, 0, 0, 0, time.UTC).Date()
	}
	set(map[day]int{yesterday: -1, tomorrow: 1}[w.day])
	if w.day != anyDay {
		return
	}
	shown := time.Date(now.Year(), now.Month(), now.Day(), now.Hour(), now.Minute(), now.Second(), now.Nanosecond(), time.UTC)
	if !w.time(time.UTC).After(shown) {
		set(1)
	}
}

// Clip shortens text for quoting in an error message.
func Clip(text string) string { return textutil.Excerpt(text, 40) }
