package importer

import (
	"errors"
	"testing"
)

func TestCalendar(t *testing.T) {
	for text, want := range map[string]string{
		"daily":                       "cron 0 0 * * * UTC",
		"Weekly":                      "cron 0 0 * * MON UTC", // cron's @weekly is Sunday
		"hourly Europe/Paris":         "cron 0 * * * * Europe/Paris",
		"quarterly":                   "cron 0 0 1 1,4,7,10 * UTC",
		"Mon..Fri 22:30":              "cron 30 22 * * MON,TUE,WED,THU,FRI UTC",
		"Sat,Sunday *-*-* 09:00:30":   "cron 30 0 9 * * SAT,SUN UTC",
		"*:0/15":                      "cron */15 * * * * UTC",
		"*-*-01,15 06:05":             "cron 5 6 1,15 * * UTC",
		"*-*~01":                      "cron 0 0 L * * UTC",
		"*-*~03 12:00":                "cron 0 12 L-2 * * UTC",
		"Mon *-05~07/1":               "cron 0 0 * 5 MONL UTC",
		"Sat *-*-8..14 18:00":         "cron 0 18 * * SAT#2 UTC",
		"Mon *-*-1/2":                 "cron 0 0 */2 * MON UTC",
		"2027-01-31 10:00 Asia/Seoul": "at 2027-01-31T01:00:00Z",
		"Mon *-*-13":                  bothDays,
		"2027..2030-01-01":            "at 2027-01-01T00:00:00Z; at 2028-01-01T00:00:00Z; at 2029-01-01T00:00:00Z; at 2030-01-01T00:00:00Z",
		"2027..2030-*-01":             withYear,
		"*-*-* 00:00:00.5":            "cron expressions do not support fractions of a second",
		"every day":                   notCalendar,
		"":                            notCalendar,
		"daily Mars/Olympus":          notCalendar,
	} {
		s, lost, err := calendar(text, Options{Zone: "UTC"})
		got := lost
		if lost == "" {
			got = s.String()
		}
		if err != nil || got != want || lost == "" && s.Err() != nil {
			t.Errorf("%q is %q (%v, %v), want %q", text, got, err, s.Err(), want)
		}
	}
	if _, _, err := calendar("daily", Options{}); !errors.Is(err, ErrZone) {
		t.Errorf("without a zone: %v", err)
	}
}
