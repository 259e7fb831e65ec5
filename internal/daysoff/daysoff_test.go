package daysoff

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

var today = time.Date(2026, time.June, 15, 12, 0, 0, 0, time.UTC)

// list formats days as a plain list that Read accepts.
func list(days []core.DayOff) string {
	var b strings.Builder
	for _, d := range days {
		b.WriteString(strings.TrimSpace(Span(d)+" "+QuoteName(nameOf(d.Name))) + "\n")
	}
	return b.String()
}

// read parses text and returns one date or range per line, or the error message.
func read(text string) string {
	f, err := Read(context.Background(), "file", strings.NewReader(text), Options{Now: today})
	if err != nil {
		return err.Error()
	}
	var b strings.Builder
	b.WriteString(list(f.Days))
	if f.Hours > 0 {
		fmt.Fprintf(&b, "%d of some hours: %s\n", f.Hours, strings.Join(f.Names, ", "))
	}
	return b.String()
}

func TestLists(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, text, want string }{
		{"days and ranges", "# ours\n2026-12-25 Christmas\n\n2026-12-28..2026-12-31\n", "2026-12-25 Christmas\n2026-12-28..2026-12-31\n"},
		{"in any order, and twice", "2027-01-01\n2026-12-25 Christmas\n2026-12-25 Noël\n", "2026-12-25 Christmas\n2027-01-01\n"},
		{"as a table is saved", "\xef\xbb\xbf2026-12-25;Christmas\r\n2026-12-26,\"Boxing Day\"\r\n2027-01-01\tNew Year\r\n", "2026-12-25 Christmas\n2026-12-26 Boxing Day\n2027-01-01 New Year\n"},
		{"in UTF-16", "\xff\xfe2\x000\x002\x006\x00-\x001\x002\x00-\x002\x005\x00", "2026-12-25\n"},
		{"with room", "  2026-12-28 .. 2026-12-31   Closed \n2027-01-01 # New Year\n", "2026-12-28..2026-12-31 Closed\n2027-01-01\n"},
		{"of nothing", "# nothing yet\n", ""},
		{"all mistakes at once", "25.12. Christmas\n2026-13-01\n2026-12-26..2026-12-24\n", `file:1: "25.12. Christmas" has no date in a known format; write 2026-12-25 or 2026-12-24..2026-12-26, then an optional name
file:2: "2026-13-01" is not a valid date; write it like 2026-12-25
file:3: 2026-12-26..2026-12-24 ends before it begins; swap the two dates`},
	} {
		if got := read(c.text); got != c.want {
			t.Errorf("%s:\n%s\nwant\n%s", c.name, got, c.want)
		}
	}
}

// calendar returns an iCalendar file with one event that has the given property lines.
func calendar(lines ...string) string {
	return "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nBEGIN:VEVENT\r\nUID:1\r\nSUMMARY:x\r\n" + strings.Join(lines, "\r\n") + "\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n"
}

func TestEvents(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, want string
		lines      []string
	}{
		{"a day", "2026-12-25 x\n", []string{"DTSTART;VALUE=DATE:20261225", "DTEND;VALUE=DATE:20261226"}},
		{"a day without an end", "2026-12-25 x\n", []string{"DTSTART;VALUE=DATE:20261225"}},
		{"a day that ends where it begins", "2026-12-25 x\n", []string{"DTSTART;VALUE=DATE:20261225", "DTEND;VALUE=DATE:20261225"}},
		{"several days", "2026-12-24..2026-12-26 x\n", []string{"DTSTART;VALUE=DATE:20261224", "DTEND;VALUE=DATE:20261227"}},
		{"by its length", "2026-12-24..2026-12-30 x\n", []string{"DTSTART;VALUE=DATE:20261224", "DURATION:P1W"}},
		{"from midnight to midnight", "2026-12-25 x\n", []string{"DTSTART;TZID=W. Europe Standard Time:20261225T000000", "DTEND;TZID=W. Europe Standard Time:20261226T000000"}},
		{"a quoted zone with a colon", "2026-12-25 x\n", []string{`DTSTART;TZID="(UTC+01:00) Berlin":20261225T000000`, "DURATION:PT24H"}},
		{"to the last minute", "2026-12-25..2026-12-26 x\n", []string{"DTSTART:20261225T000000", "DTEND:20261226T235900"}},
		{"Outlook's, in UTC from Berlin", "2026-12-25 x\n", []string{"DTSTART:20261224T230000Z", "DTEND:20261225T230000Z", "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE"}},
		{"from New York", "2026-12-25 x\n", []string{"DTSTART:20261225T050000Z", "DTEND:20261226T050000Z", "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE"}},
		{"from Auckland", "2026-12-25 x\n", []string{"DTSTART:20261224T110000Z", "DTEND:20261225T110000Z", "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE"}},
		{"of some hours", "1 of some hours: x\n", []string{"DTSTART:20261225T090000Z", "DTEND:20261225T100000Z"}},
		{"cancelled", "", []string{"DTSTART;VALUE=DATE:20261225", "STATUS:CANCELLED"}},
		{"long past", "", []string{"DTSTART;VALUE=DATE:20241225"}},
		{"from last year", "2025-01-01 x\n", []string{"DTSTART;VALUE=DATE:20250101"}},
		{"without a day", `file:3: the event "x" has no start date (DTSTART); fix the event and export the calendar again`, []string{"DTEND;VALUE=DATE:20261225"}},
		{"backwards", `file:3: the event "x" ends before it begins; fix the event and export the calendar again`, []string{"DTSTART;VALUE=DATE:20261225", "DTEND;VALUE=DATE:20261224"}},
		{"no date", `file:6: DTSTART: "tomorrow" is not a valid date; write it like DTSTART;VALUE=DATE:20261225
file:3: the event "x" has no start date (DTSTART); fix the event and export the calendar again`, []string{"DTSTART:tomorrow"}},
		{"no colon", `file:6: "DTSTART;VALUE=DATE" is not a valid iCalendar line; export or download the file again`, []string{"DTSTART;VALUE=DATE"}},
	} {
		if got := read(calendar(c.lines...)); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s:\n%s\nwant\n%s", c.name, got, c.want)
		}
	}
}

func TestRepeats(t *testing.T) {
	t.Parallel()
	day := "DTSTART;VALUE=DATE:"
	for _, c := range []struct {
		name, first, last string // expected first and last entries
		n                 int
		lines             []string
	}{
		{"every year, for ten years on", "2025-12-25", "2036-12-25", 12, []string{day + "19701225", "RRULE:FREQ=YEARLY"}},
		{"the fourth Thursday", "2025-11-27", "2036-11-27", 12, []string{day + "20011122", "RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH;"}},
		{"several days each", "2026-12-24..2026-12-26", "2027-12-24..2027-12-26", 2, []string{day + "20261224", "DTEND;VALUE=DATE:20261227", "RRULE:FREQ=YEARLY;COUNT=2"}},
		{"until a day", "2026-01-01", "2028-01-01", 3, []string{day + "20260101", "RRULE:FREQ=YEARLY;UNTIL=20280101"}},
		{"until the second before one, by Google", "2026-01-01", "2027-01-01", 2, []string{
			"DTSTART;TZID=Europe/Berlin:20260101T000000", "DTEND;TZID=Europe/Berlin:20260102T000000", "RRULE:FREQ=YEARLY;UNTIL=20271231T225959Z",
		}},
		{"but not on some", "2026-03-02", "2026-03-30", 3, []string{day + "20260302", "RRULE:FREQ=WEEKLY;COUNT=5", "EXDATE;VALUE=DATE:20260309,20260316"}},
		{"and on others", "2026-03-02", "2026-05-01", 2, []string{day + "20260302", "RDATE;VALUE=DATE:20260501"}},
		{"on the 29th of February", "2028-02-29", "2036-02-29", 3, []string{day + "20240229", "RRULE:RSCALE=GREGORIAN;FREQ=YEARLY;SKIP=OMIT"}},
		{"from after all that counts", "", "", 0, []string{day + "20500101", "RRULE:FREQ=YEARLY"}},
		{"no more", "", "", 0, []string{day + "20260101", "RRULE:FREQ=YEARLY;UNTIL=20251231"}},
	} {
		var lines []string
		if got := strings.TrimSpace(read(calendar(c.lines...))); got != "" {
			lines = strings.Split(got, "\n")
		}
		if len(lines) != c.n || c.n > 0 && (lines[0] != c.first+" x" || lines[c.n-1] != c.last+" x") {
			t.Errorf("%s: %d days, %q; want %d, %s to %s", c.name, len(lines), lines, c.n, c.first, c.last)
		}
	}
	for rule, want := range map[string]string{
		"FREQ=HOURLY":                "the event repeats more than once a day",
		"FREQ=MONTHLY;BYDAY=53MO":    "no month has 53 weeks",
		"FREQ=YEARLY;RSCALE=CHINESE": "unknown RRULE property: RSCALE",
		"FREQ=YEARLY;BYEASTER=0":     "BYEASTER is not part of the iCalendar standard",
		"BYMONTH=2":                  "FREQ is required",
	} {
		got := read(calendar(day+"20260101", "RRULE:"+rule))
		if !strings.HasPrefix(got, `file:7: the event "x" has an unsupported recurrence rule: `) || !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", rule, got, want)
		}
	}
}

// TestCalendars checks complete iCalendar files.
func TestCalendars(t *testing.T) {
	t.Parallel()
	// This file contains two calendars. It includes a name that is folded inside a UTF-8 sequence,
	// an alarm, a series with one moved and one cancelled occurrence, and components that are not
	// events.
	const exported = `BEGIN:VCALENDAR
BEGIN:VTIMEZONE
TZID:Europe/Zurich
BEGIN:STANDARD
DTSTART:19701025T030000
RRULE:FREQ=YEARLY;BYMONTH=10;BYDAY=-1SU
END:STANDARD
END:VTIMEZONE
BEGIN:VEVENT
UID:a
DTSTART;VALUE=DATE:20260801
SUMMARY:Z` + "\xc3\n \xbc" + `rich\, Bern
 \; Basel
DESCRIPTION:not` + "\xff" + ` text
BEGIN:VALARM
DTSTART:nonsense
END:VALARM
END:VEVENT
END:VCALENDAR
BEGIN:VCALENDAR
BEGIN:VTODO
DTSTART:20260101
END:VTODO
begin:vevent
uid:b
dtstart;value=date:20260901
rrule:freq=monthly;count=4
summary:inventory
end:vevent
BEGIN:VEVENT
UID:b
RECURRENCE-ID;VALUE=DATE:20261001
DTSTART;VALUE=DATE:20261005
SUMMARY:inventory\, later
END:VEVENT
BEGIN:VEVENT
UID:b
RECURRENCE-ID;VALUE=DATE:20261101
STATUS:CANCELLED
END:VEVENT
END:VCALENDAR`
	const want = `2026-08-01 Zürich, Bern; Basel
2026-09-01 inventory
2026-10-05 inventory, later
2026-12-01 inventory
`
	if got := read(exported); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for text, want := range map[string]string{
		"BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:20260101\nEND:VEVENT\n": "file:1: BEGIN has no matching END, so the file is truncated; export or download the file again",
		"BEGIN:VCALENDAR\nEND:VCALENDAR\nEND:VCALENDAR\n":               "file:3: END has no matching BEGIN; export or download the file again",
		strings.Repeat("BEGIN:X\n", 100):                                "file:11: the calendar's components are nested too deeply; export or download the file again",
	} {
		if got := read(text); got != want {
			t.Errorf("%q: %s, want %s", timetext.Clip(text), got, want)
		}
	}
}

func TestTooMuch(t *testing.T) {
	t.Parallel()
	_, err := Read(t.Context(), "file", strings.NewReader(strings.Repeat("2026-12-25\n", MaxLength/11+1)), Options{Now: today})
	if err == nil || !strings.Contains(err.Error(), "16 MiB") {
		t.Errorf("a file that is too long: %v", err)
	}
	var many strings.Builder
	for day := range core.Day(maxEntries + 2) {
		fmt.Fprintln(&many, day)
	}
	if _, err = Read(t.Context(), "file", strings.NewReader(many.String()), Options{Now: today}); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("too many days: %v", err)
	}
	series := "BEGIN:VEVENT\nDTSTART:20260101\nRRULE:FREQ=DAILY;BYMONTH=2;BYMONTHDAY=29;BYDAY=MO\nEND:VEVENT\n"
	if _, err = Read(t.Context(), "file", strings.NewReader("BEGIN:VCALENDAR\n"+strings.Repeat(series, maxSeries+1)+"END:VCALENDAR"), Options{Now: today}); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("too many series: %v", err)
	}
}

func TestAhead(t *testing.T) {
	t.Parallel()
	day := core.DayOf(2026, time.December, 20)
	yearly := func(years, n int) (days []core.DayOff) {
		for y := range years {
			first := core.DayOf(2025+y, time.December, 24)
			days = append(days, core.DayOff{Day: first, Last: first + core.Day(n-1)}, core.DayOff{Day: first + 1, Name: "twice"})
		}
		return days
	}
	for _, c := range []struct {
		want string
		days []core.DayOff
	}{
		{"no day left", yearly(1, 3)},
		{"1 day left, 2026-12-21", []core.DayOff{{Day: day + 1}}},
		{"3 days until 2026-12-26", yearly(2, 3)},
		{"3 days a year until 2036-12-26", yearly(12, 3)},
		{"3 to 4 days a year until 2030-12-26", append(yearly(6, 3), core.DayOff{Day: core.DayOf(2028, time.May, 1)})},
		{"2 days until 2026-12-21", []core.DayOff{{Day: day - 9, Last: day + 1}}},
	} {
		if got := Since(c.days, day).String(); got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}
