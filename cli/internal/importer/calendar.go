package importer

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// calendarWords maps systemd's shorthands to full calendar events.
func calendarWords() map[string]string {
	return map[string]string{
		"minutely": "*-*-* *:*:00", "hourly": "*-*-* *:00:00", "daily": "*-*-* 00:00:00", "weekly": "Mon *-*-* 00:00:00",
		"monthly": "*-*-01 00:00:00", "quarterly": "*-01,04,07,10-01 00:00:00", "semiannually": "*-01,07-01 00:00:00",
		"semi-annually": "*-01,07-01 00:00:00", "bi-annually": "*-01,07-01 00:00:00", "biannually": "*-01,07-01 00:00:00",
		"yearly": "*-01-01 00:00:00", "annually": "*-01-01 00:00:00",
	}
}

const (
	withYear    = "cron expressions have no year field; remove the year, and set the job's not_before and not_after"
	notCalendar = "this is not a valid systemd calendar event; run systemd-analyze calendar to see the error"
	bothDays    = "the timer requires both a weekday and a day of month, but a cron expression fires when either matches; " +
		"schedule the job by one of them, and check the other in the program"
)

var (
	weekdays     = regexp.MustCompile(`(?i)^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*(?:(?:,|\.\.|-)(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*)*,?$`)
	date         = regexp.MustCompile(`^(?:([\d*/.,]+)-)?([\d*/.,]+)([-~])([\d*/.,]+)$`)
	clock        = regexp.MustCompile(`^([\d*/.,]+):([\d*/.,]+)(?::([\d*/.,]+))?$`)
	fraction     = regexp.MustCompile(`\d\.\d`)
	zeroFraction = regexp.MustCompile(`(\d)\.0+\b`)
)

// A calendarTime holds the components of an OnCalendar value as text.
type calendarTime struct {
	weekday, year, month, day  string
	hour, minute, second, zone string
	fromEnd                    bool // the day counts back from the end of the month
}

// parseCalendar splits an OnCalendar value of the form "[weekday] [date] [time] [zone]". It returns
// false if any word is left over.
func parseCalendar(text string) (calendarTime, bool) {
	c := calendarTime{weekday: "*", year: "*", month: "*", day: "*", hour: "0", minute: "0", second: "0"}
	words := strings.Fields(text)
	if len(words) == 0 {
		return c, false
	}
	words = append(strings.Fields(cmp.Or(calendarWords()[strings.ToLower(words[0])], words[0])), words[1:]...)
	words = append(words, "") // The end marker matches no component.
	count := len(words)
	if weekdays.MatchString(words[0]) {
		c.weekday, words = words[0], words[1:]
	}
	if m := date.FindStringSubmatch(words[0]); m != nil {
		c.year, c.month, c.day, words = cmp.Or(m[1], "*"), m[2], m[4], words[1:]
		c.fromEnd = m[3] == "~" && c.day != "*"
	}
	if m := clock.FindStringSubmatch(words[0]); m != nil {
		c.hour, c.minute, c.second, words = m[1], m[2], zeroFraction.ReplaceAllString(cmp.Or(m[3], "0"), "$1"), words[1:]
	}
	if _, bad := timetext.Zone(words[0]); words[0] != "" && bad == nil && len(words) < count {
		c.zone, words = words[0], words[1:]
	}
	return c, len(words) == 1
}

// calendar converts an OnCalendar value. If belfry has no equivalent schedule, lost gives the
// reason.
func calendar(text string, opts Options) (s core.Schedule, lost string, err error) {
	if epoch, ok := strings.CutPrefix(text, "@"); ok && numberOr(epoch, 0) > 0 {
		return core.At(time.Unix(int64(numberOr(epoch, 0)), 0)), "", nil
	}
	c, ok := parseCalendar(text)
	if !ok {
		return s, notCalendar, nil
	}
	c.zone = cmp.Or(c.zone, opts.Zone)
	if c.zone == "" {
		return s, "", ErrZone
	}
	if fraction.MatchString(c.second) {
		return s, "cron expressions do not support fractions of a second", nil
	}
	if c.year != "*" {
		s, lost = c.dated()
	} else {
		s, lost = c.recurring()
	}
	return s, lost, nil
}

// dated converts a calendar event that has a year. Several instants become a union.
func (c *calendarTime) dated() (s core.Schedule, lost string) {
	if s, lost = c.once(); lost != withYear {
		return s, lost
	}
	instants, ok := c.instants()
	if !ok {
		return s, withYear
	}
	return instants, ""
}

func (c *calendarTime) recurring() (s core.Schedule, lost string) {
	dom, dow, lost := c.days()
	sixty := calendarField{high: 59}
	fields := []string{
		sixty.cron(c.second), sixty.cron(c.minute), calendarField{high: 23}.cron(c.hour),
		dom, calendarField{low: 1, high: 12}.cron(c.month), dow,
	}
	if slices.Contains(fields, "") {
		return s, cmp.Or(lost, notCalendar)
	}
	return core.Cron(strings.TrimPrefix(strings.Join(fields, " "), "0 "), c.zone), ""
}

// once converts a calendar event that has a year. The event must denote a single instant.
func (c *calendarTime) once() (s core.Schedule, lost string) {
	var n []int
	for _, text := range []string{c.year, c.month, c.day, c.hour, c.minute, c.second} {
		n = append(n, numberOr(text, -1))
	}
	if c.fromEnd || slices.Contains(n, -1) {
		return s, withYear
	}
	if n[0] < 100 { // Two-digit years mean 1970 to 2069.
		n[0] = 1970 + (n[0]+30)%100
	}
	t, bad := timetext.Reader{}.Time(fmt.Sprintf("%d-%02d-%02d %02d:%02d:%02d %s", n[0], n[1], n[2], n[3], n[4], n[5], c.zone))
	if bad != nil {
		return s, bad.Error()
	}
	weekday := time.Date(n[0], time.Month(n[1]), n[2], 0, 0, 0, 0, time.UTC).Weekday().String()
	if c.weekday != "*" && !slices.Contains(weekdayNames(c.weekday), strings.ToUpper(weekday[:3])) {
		return s, "the timer never elapses, because that date is a " + weekday
	}
	return core.At(t), ""
}

// days returns cron day-of-month and day-of-week fields that select the same days as systemd, where
// a day must match both the date and the weekday.
func (c *calendarTime) days() (dom, dow, lost string) {
	field := calendarField{low: 1, high: 31, fromEnd: c.fromEnd}
	days, names := field.values(c.day), weekdayNames(c.weekday)
	dom, dow = field.cron(c.day), strings.Join(names, ",")
	switch {
	case days == nil:
		return "", "", notCalendar
	case c.fromEnd && dow == "*":
		items := make([]string, len(days))
		for i, n := range days {
			items[i] = strings.TrimSuffix("L-"+strconv.Itoa(n-1), "-0")
		}
		return strings.Join(items, ","), dow, ""
	case c.fromEnd && dom == "1-7":
		return "*", strings.Join(suffixed(names, "L"), ","), ""
	case c.fromEnd:
		return "", "", bothDays
	case dow == "*" || dom[0] == '*':
		return dom, dow, ""
	}
	var items []string
	for len(days) > 0 { // Only whole weeks of the month can be written with #.
		week := (days[0] - 1) / 7
		whole := sequence(7*week+1, min(7*week+7, field.high), 1)
		if len(days) < len(whole) || !slices.Equal(days[:len(whole)], whole) {
			return "", "", bothDays
		}
		items, days = append(items, suffixed(names, "#"+strconv.Itoa(week+1))...), days[len(whole):]
	}
	return "*", strings.Join(items, ","), ""
}

func suffixed(names []string, end string) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = n + end
	}
	return out
}

// weekdayNames expands a weekday list such as "Mon..Wed,Saturday" to cron day names.
func weekdayNames(text string) []string {
	if text == "*" {
		return []string{"*"}
	}
	week := []string{"MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"}
	var names []string
	for item := range strings.SplitSeq(strings.ToUpper(strings.Trim(text, ",")), ",") {
		first, last, isRange := strings.Cut(strings.ReplaceAll(item, "..", "-"), "-")
		if !isRange {
			last = first
		}
		for i := slices.Index(week, first[:3]); ; i = (i + 1) % len(week) {
			names = append(names, week[i])
			if week[i] == last[:3] {
				break
			}
		}
	}
	return names
}
