package daysoff

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
)

// expect reads text and checks the resulting days. It also checks that the warnings or the error
// contain part. If part is empty, there must be no warning or error.
func expect(t *testing.T, text string, o Options, days, part string) {
	t.Helper()
	o.Now = today
	var got, messages string
	if f, err := Read(t.Context(), "file", strings.NewReader(text), o); err != nil {
		messages = err.Error()
	} else {
		got, messages = strings.TrimSpace(list(f.Days)), strings.Join(f.Warnings, "\n")
	}
	if got != days || !strings.Contains(messages, part) || part == "" && messages != "" {
		t.Errorf("%.300q:\ngot  %q, %q\nwant %q, %q", text, got, messages, days, part)
	}
}

func sample(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

const newYear = "2030-01-01 New Year"

func TestSampleFiles(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"ranges.days.txt", "2030-05-01\n2030-05-30\n2030-06-10\n2030-08-05..2030-08-16 summer break\n2030-12-23..2030-12-31 winter shutdown"},
		{"from-to.days.csv", "", "titles From and To"},
		{"observance.ics", newYear, `name them in the include filter): "Halloween"`},
		{"older-version.ics", "2030-06-21 Works outing"},
		{"days-with-times.ics", "", `"May Day" is written in UTC`},
		{"empty-rule.ics", newYear},
		{"rare-rule.ics", newYear, "Rare feast"},
		{"meeting-refuses-all.ics", newYear},
		{"header.days.csv", newYear + "\n2030-05-01 May Day"},
		{"quoted-and-empty-row.days.csv", newYear + "\n2030-05-01 May Day"},
		{"dotted.days.csv", "2030-12-25 Weihnachten"},
	} {
		expect(t, sample(t, c[0]), Options{}, c[1], c[2])
	}
}

func TestFiltersAndZone(t *testing.T) {
	t.Parallel()
	text := sample(t, "observance.ics")
	expect(t, text, Options{Exclude: []string{"OBSERVANCE"}}, newYear, "")
	expect(t, text, Options{Include: []string{"public", ""}}, newYear, "")
	expect(t, text, Options{Include: []string{"public", "halloween"}}, newYear+"\n2030-10-31 Halloween", "")
	expect(t, text, Options{Include: []string{"name:public"}}, "", "match nothing")
	text = sample(t, "days-with-times.ics")
	const both = "2030-05-01 May Day\n2030-12-24..2031-01-01 Winter shutdown"
	expect(t, text, Options{Zone: "Europe/Paris"}, both, "whole days")
	expect(t, strings.Replace(text, "VERSION:2.0", "X-WR-TIMEZONE:Europe/Paris", 1), Options{}, both, "whole days")
}

func TestInputIsUsedOrReported(t *testing.T) {
	t.Parallel()
	const start, day = "DTSTART:20300101", "2030-01-01 x"
	for _, c := range [][3]string{
		{"sep=;\nName;From;To\n\"a;\nb\";1.1.2030;2.1.2030\n;;\n", "2030-01-01..2030-01-02 a; b"},
		{"Holidays 2030\nDate,Name\n2030-01-01 00:00:00,x", day, "Holidays 2030"},
		{"name\tdate\nx\tDi, 01.01.2030", day},
		{"Date,Observed,Name\n2030-01-01,2030-01-05,x", day, "Observed"},
		{"Start Date,End Date,End Time\n2030-01-01,2030-01-02,0:00", "", "times of day"},
		{"1/2/2030,a\n12/25/2030,b", "2030-01-02 a\n2030-12-25 b"},
		{"1/2/2030,a\n25/12/2030,b", "2030-02-01 a\n2030-12-25 b"},
		{"Name,Date\n#1,2030-01-02\nx,2030-01-01", day, "start with #"},
		{"Date,Name\n#REF!,y\n2030-01-01,x", "", `"#REF!,y" has no date`},
		{"1/2/2030,a", "", "ambiguous"},
		{"2030-01-01,\"x\n2030-01-02,y", day + "\n2030-01-02 y"},
		{"2030-01-01, 2030-01-05", "", "2030-01-01..2030-01-05"},
		{"2030-01-01 2030-01-05 x", "", "2030-01-01..2030-01-05"},
		{"2030-01-01 - 05", "", "FIRST..LAST"},
		{"2030-01-01 moved from 2.1.2030", `2030-01-01 "moved from 2.1.2030"`, "FIRST..LAST"},
		{"2030-01-01 补班", "", "working days are left out"},
		{"2030-01-01 last working day", "2030-01-01 last working day", "look like working days"},
		{calendar(start, "EXRULE:FREQ=DAILY"), "", "EXRULE"},
		{calendar(start, "RDATE;VALUE=PERIOD:20300201T000000/P3D"), "", "periods"},
		{calendar(start, "DTSTART:20300102"), "", "several values"},
		{strings.Replace(calendar(start), "VERSION:2.0", "METHOD:CANCEL", 1), "", "cancels"},
		{calendar(start, "STATUS:TENTATIVE"), day, "TENTATIVE"},
		{calendar(start+"T090000", "STATUS:TENTATIVE")},
		{calendar(start) + "BEGIN:VTODO\nEND:VTODO", day, "VTODO"},
		{calendar(start, "RRULE:FREQ=YEARLY;BYMONTH=2;BYMONTHDAY=30"), "", "has no occurrence"},
		{calendar(start, "RRULE:FREQ=YEARLY") + calendar("RECURRENCE-ID;RANGE=THISANDFUTURE:20310101", "STATUS:CANCELLED"), "", "later occurrences"},
		{calendar("DTSTART:20300104T180000", "DURATION:P2D", "RRULE:FREQ=WEEKLY;BYDAY=FR;COUNT=2", "EXDATE:20300104T170000Z"), "2030-01-12 x", "whole days"},
	} {
		expect(t, c[0], Options{}, c[1], c[2])
	}
}

func TestRulesWithoutDaysAreBounded(t *testing.T) {
	t.Parallel()
	text := calendar("DTSTART:20300101", strings.Repeat("RRULE:FREQ=DAILY;BYMONTH=2;BYMONTHDAY=30\n", 40_000))
	b := &builder{stopped: t.Context().Err}
	b.readEvents([]byte(text), today)
	if _, err := b.done(); err == nil || !strings.Contains(err.Error(), "too long to expand") || b.work > maxWork+maxWork/100 {
		t.Errorf("work %d, error %v", b.work, err)
	}
	expect(t, calendar("DTSTART:19700101", strings.Repeat("RRULE:FREQ=YEARLY;UNTIL=20250101\n", 1500)), Options{}, "2025-01-01 x", "")
}

func TestReadStopsWithItsContext(t *testing.T) {
	t.Parallel()
	text := calendar("DTSTART:20300101", "RRULE:FREQ=DAILY")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b := &builder{}
	b.stopped = func() error {
		if len(b.file.Days) > 0 {
			cancel()
		}
		return ctx.Err()
	}
	if b.readEvents([]byte(text), today); len(b.file.Days) != 1 {
		t.Errorf("expanded %d days, want 1", len(b.file.Days))
	}
	if _, err := Read(ctx, "file", strings.NewReader(text), Options{}); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
}

func TestDatesBefore1970(t *testing.T) {
	t.Parallel()
	const warning = "dates before 1970 are left out"
	expect(t, "1969-12-31 old\n"+newYear, Options{}, newYear, warning+`, because no job fires that early: "1969-12-31"`)
	expect(t, "1970-01-01 first\n"+newYear, Options{}, "1970-01-01 first\n"+newYear, "")
	expect(t, "1969-12-24..1970-01-02 closed", Options{}, "1970-01-01..1970-01-02 closed", warning)
	expect(t, "1969-12-24..1970-01-01 closed", Options{}, "1970-01-01 closed", warning)
	expect(t, "date,name\n25.12.1900,Christmas\n01.01.2030,New Year", Options{}, newYear, warning)
	expect(t, "25 Dec 1950\n12/25/1951\n"+newYear, Options{}, newYear, warning)
	expect(t, "1900-01-01..1969-12-31 old\n"+newYear, Options{}, newYear, warning)
	expect(t, "1969-01-01..1970-01-01 closed", Options{}, "1970-01-01 closed", warning)
	for _, mistyped := range []string{"1968-12-31..1970-01-01", "1026-12-24..2026-12-26", "start,end\n24.12.1026,26.12.2026"} {
		expect(t, mistyped, Options{}, "", "begins before 1970 and is longer than a year")
	}
	expect(t, "1969-02-30", Options{}, "", "is not a valid date")
	expect(t, "1969-12-31..1969-12-24", Options{}, "", "ends before it begins")
	expect(t, "1969-12-31 old\n"+newYear, Options{Exclude: []string{"old"}}, newYear, "")

	expect(t, calendar("DTSTART:19500101"), Options{}, "", "")
	expect(t, calendar("DTSTART:19000101", "RRULE:FREQ=YEARLY;UNTIL=20250101"), Options{}, "2025-01-01 x", "")
	expect(t, calendar("DTSTART:19691225", "RDATE:19681225,20301225"), Options{}, "2030-12-25 x", "")
}
