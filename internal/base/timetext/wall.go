package timetext

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A day records how the input specified the date.
type day uint8

const (
	dated day = iota
	anyDay
	yesterday
	today
	tomorrow
)

// A wall is a parsed wall-clock time that has not been resolved to an instant.
type wall struct {
	day                  day
	year                 int
	month                time.Month
	date                 int
	hour, minute, second int
	nano                 int
	zone                 string // zone name or offset as written; "" if the input has none
}

// wallText matches a wall-clock time. Its groups are, in order: year, month, day of month, relative
// day (such as "tomorrow"), hour, minute, second, fraction, am or pm, and zone.
var wallText = regexp.MustCompile(`(?i)^(?:(\d{4})[-/](\d{1,2})[-/](\d{1,2})[T, ] ?(?:at )?|(yesterday|today|tomorrow),? (?:at )?)?` +
	`(\d{1,2})(?::(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?)?(?: ?(am|pm)\b)? ?(Z|[+-]\d.*|[a-z][a-z0-9_/+-]*)?$`)

// dateAlone matches a date without a time of day.
var dateAlone = regexp.MustCompile(`(?i)^(\d{4}[-/]\d{1,2}[-/]\d{1,2}|yesterday|today|tomorrow)$`)

// parseWall parses a wall-clock time with an optional date and zone.
func parseWall(text string) (wall, *Error) {
	if dateAlone.MatchString(text) {
		return wall{}, &Error{Problem: fmt.Sprintf("%q has no time of day", text), Remedy: fmt.Sprintf(`write "%s 00:00" for the start of the day`, text)}
	}
	m := wallText.FindStringSubmatch(text)
	if len(m) == 0 || m[6] == "" && m[9] == "" { // require minutes or am/pm: "9am" is valid, but "9" is not
		return wall{}, invalidTimeError(text)
	}
	number := func(text string) int { n, _ := strconv.Atoi(text); return n } // text is all digits or empty
	w := wall{
		day: anyDay, year: number(m[1]), month: time.Month(number(m[2])), date: number(m[3]),
		hour: number(m[5]), minute: number(m[6]), second: number(m[7]), nano: number((m[8] + "000000000")[:9]), zone: m[10],
	}
	switch strings.ToLower(m[4]) {
	case "yesterday":
		w.day = yesterday
	case "today":
		w.day = today
	case "tomorrow":
		w.day = tomorrow
	case "":
		if m[1] != "" {
			w.day = dated
		}
	}
	if half := strings.ToLower(m[9]); half != "" {
		if w.hour < 1 || w.hour > 12 {
			return wall{}, invalidTimeError(text)
		}
		w.hour %= 12
		if half == "pm" {
			w.hour += 12
		}
	}
	if w.hour > 23 || w.minute > 59 || w.second > 59 {
		return wall{}, &Error{Problem: fmt.Sprintf("%q is not a valid time of day", Clip(text)), Remedy: "use 00:00 to 23:59"}
	}
	if t := w.time(time.UTC); w.day == dated && (t.Month() != w.month || t.Day() != w.date) {
		return wall{}, &Error{Problem: fmt.Sprintf("%q is not a valid date", Clip(text)), Remedy: "write year, month and day, as in " + example}
	}
	return w, nil
}

func invalidTimeError(text string) *Error {
	remedy := `write it like "2026-12-24 18:00 Europe/Paris", ` + example + ` or "+10m"`
	if d, ok := Duration(text); ok {
		remedy = fmt.Sprintf("write +%s for a time relative to now", Short(d))
	} else if _, ok := unix("@" + text); ok && len(text) >= 10 {
		remedy = fmt.Sprintf("write @%s if it is a Unix timestamp", text)
	}
	return &Error{Problem: fmt.Sprintf("%q is not a time in a supported format", Clip(text)), Remedy: remedy}
}

func (w *wall) time(zone *time.Location) time.Time {
	return time.Date(w.year, w.month, w.date, w.hour, w.minute, w.second, w.nano, zone)
}

// in returns the instant at which the local time in zone equals w. It returns an error if a clock
// change skips or repeats that time.
func (w *wall) in(zone *time.Location) (time.Time, *Error) {
	utc, near := w.time(time.UTC), w.time(zone) // near is next to the clock change, if there is one
	start, end := near.ZoneBounds()
	around := []time.Time{near}
	if !start.IsZero() {
		around = append(around, start.Add(-1))
	}
	if !end.IsZero() {
		around = append(around, end)
	}
	var found []time.Time
	for _, at := range around {
		_, offset := at.In(zone).Zone()
		t := utc.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, shown := t.Zone(); shown == offset {
			found = append(found, t)
		}
	}
	slices.SortFunc(found, time.Time.Compare)
	found = slices.CompactFunc(found, time.Time.Equal)
	if len(found) == 1 {
		return found[0], nil
	}
	local := utc.Format("2006-01-02 15:04")
	if len(found) > 1 {
		return time.Time{}, &Error{
			Problem: fmt.Sprintf("in %s, the local time %s occurs twice because the clocks go back", zone, local),
			Remedy:  fmt.Sprintf("write %s for the first occurrence or %s for the second", found[0].Format(time.RFC3339Nano), found[1].Format(time.RFC3339Nano)),
		}
	}
	change := end
	if _, offset := near.Zone(); near.Add(time.Duration(offset) * time.Second).After(utc) {
		change = start
	}
	return time.Time{}, &Error{
		Problem: fmt.Sprintf("in %s, the local time %s never occurs because the clocks go forward", zone, local),
		Remedy:  fmt.Sprintf("use another time, such as %s (the instant of the clock change)", change.In(zone).Format(time.RFC3339)),
	}
}
