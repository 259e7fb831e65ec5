package daysoff

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
)

// FuzzRead checks that accepted input survives a round trip through the list format, and that
// rejected input yields a known kind of error.
func FuzzRead(f *testing.F) {
	for _, text := range []string{
		"2026-12-25 Christmas\n2026-12-28..2026-12-31\n",
		calendar("DTSTART;VALUE=DATE:20261225", "RRULE:FREQ=YEARLY;INTERVAL=2;BYMONTH=12;BYDAY=-1FR;UNTIL=20300101T000000Z", "EXDATE:20261225T000000Z,20271225"),
		calendar("DTSTART;TZID=\"a:b\":20261225T000000", "DURATION:P1DT0H", "RDATE;VALUE=PERIOD:20270101T000000Z/P1D"),
		calendar("DTSTART:20240229", "RRULE:FREQ=DAILY;BYWEEKNO=53,-1;BYSETPOS=-1;WKST=SU;COUNT=9"),
		calendar("DTSTART:20240229", "RRULE:FREQ=YEARLY;BYYEARDAY=366,-366;BYMONTHDAY=-31,1"),
		calendar("DTSTART:20261224T230000Z", "DTEND:20261225T230000Z", "X-MICROSOFT-CDO-ALLDAYEVENT:TRUE", "RRULE:FREQ=WEEKLY;BYDAY=1MO,TU;INTERVAL=3"),
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		file, err := Read(t.Context(), "file", strings.NewReader(text), Options{Now: today})
		if err != nil {
			if !errors.Is(err, core.ErrInvalid) {
				t.Fatalf("an error of no known kind: %v", err)
			}
			return
		}
		written := list(file.Days)
		again, err := Read(t.Context(), "file", strings.NewReader(written), Options{Now: today})
		if err != nil {
			t.Fatalf("what was written cannot be read: %v\n%s", err, written)
		}
		for i := range file.Days {
			file.Days[i].Name, again.Days[i].Name = "", "" // ignore names, because a # starts a comment
		}
		if !reflect.DeepEqual(file.Days, again.Days) {
			t.Fatalf("%v became %v", file.Days, again.Days)
		}
	})
}
