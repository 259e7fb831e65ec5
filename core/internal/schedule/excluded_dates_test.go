package schedule

import (
	"strings"
	"testing"
	"time"
)

// TestExcludedDatesHaveNoFireTimes checks that excluded dates are evaluated in the schedule's time
// zone.
func TestExcludedDatesHaveNoFireTimes(t *testing.T) {
	on := func(m time.Month, d int) Day { return DayOf(2026, m, d) }
	for _, c := range []struct {
		name, schedule string
		off            []DayRange
		from           string
		want           []string
	}{
		{"ranges that touch are one", "cron 0 9 * * * UTC", []DayRange{{Day: on(5, 3)}, {Day: on(5, 1), Last: on(5, 2)}}, "2026-04-30T00:00:00Z", []string{"2026-04-30T09:00:00Z", "2026-05-04T09:00:00Z"}},
		{"in the zone", "cron 0 1 * * * Asia/Seoul", []DayRange{{Day: on(5, 2)}}, "2026-05-01T00:00:00Z", []string{"2026-05-02T16:00:00Z", "2026-05-03T16:00:00Z"}},
		{"all Sundays", "cron 0 9 * * SUN UTC", []DayRange{{Day: on(5, 3)}, {Day: on(5, 10)}}, "2026-05-01T00:00:00Z", []string{"2026-05-17T09:00:00Z"}},
		{"every, by UTC", "every 12h", []DayRange{{Day: on(5, 2)}}, "2026-05-01T01:00:00Z", []string{"2026-05-01T12:00:00Z", "2026-05-03T00:00:00Z"}},
		{"midnight that a clock change skips", "cron 0 * * * * America/Santiago", []DayRange{{Day: on(9, 5)}}, "2026-09-05T02:00:00Z", []string{"2026-09-05T03:00:00Z", "2026-09-06T04:00:00Z"}},
		{"one with H", "cron H 9 * * * UTC", []DayRange{{Day: on(5, 1)}}, "2026-05-01T00:00:00Z", []string{"2026-05-02T09:"}},
	} {
		off, err := MergeDays(c.off)
		if err != nil {
			t.Fatal(err)
		}
		s, err := Parse(c.schedule)
		if err != nil {
			t.Fatal(err)
		}
		from, _ := time.Parse(time.RFC3339, c.from)
		at := s.Excluding(off).For("j").Next(from)
		for _, want := range c.want {
			if got := at.Format(time.RFC3339); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s, want %s", c.name, got, want)
			}
			at = s.Excluding(off).For("j").Next(at)
		}
	}
}
