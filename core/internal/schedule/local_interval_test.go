package schedule

import (
	"slices"
	"testing"
	"time"
)

func firstFires(s Schedule, after time.Time, n int) (fires []time.Time) {
	for fire := range s.After(after) {
		if fires = append(fires, fire); len(fires) == n {
			break
		}
	}
	return fires
}

func mustParseInterval(t *testing.T, text string) Schedule {
	t.Helper()
	s, err := Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Parse(s.String()); err != nil || again != s {
		t.Fatalf("%q is written as %q, which is read as %q, %v", text, s, again, err)
	}
	return s
}

// A daily interval fires like the cron expression for its time of day, also in skipped and repeated hours.
func TestDailyIntervalFollowsCron(t *testing.T) {
	t.Parallel()
	for _, zone := range []string{"Europe/Paris", "America/Santiago", "Australia/Lord_Howe", "Pacific/Apia", "Asia/Seoul"} {
		for _, hour := range []string{"00", "02", "09", "23"} {
			interval := mustParseInterval(t, "every 1d from 2010-06-01 "+hour+":15 "+zone)
			after := time.Date(2010, time.July, 1, 0, 0, 0, 0, time.UTC)
			if !slices.Equal(firstFires(interval, after, 800), firstFires(Cron("15 "+hour+" * * *", zone), after, 800)) {
				t.Errorf("%s differs from cron", interval)
			}
		}
	}
}

func TestIntervalWithAZone(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"every 2w from 2041-03-18 09:00 Europe/Paris":      "2041-04-01T07:00:00Z",
		"every 2w from 2041-10-21 09:00:01.5 Europe/Paris": "2041-11-04T08:00:01.5Z",
		"every 2w from 2041-03-18 09:00 +01:00":            "2041-04-01T08:00:00Z",
		"every 336h from 2041-03-18T08:00:00Z":             "2041-04-01T08:00:00Z", // as earlier releases stored it
		"every 36h from 2041-03-30 09:00 Europe/Paris":     "2041-03-31T20:00:00Z",
	} {
		if got := firstFires(mustParseInterval(t, text), time.Time{}, 2)[1].Format(time.RFC3339Nano); got != want {
			t.Errorf("%s: the second fire time is %s, want %s", text, got, want)
		}
	}
}

func TestIntervalExcludesDatesInItsZone(t *testing.T) {
	t.Parallel()
	dates, err := ParseExcludedDates([]string{"2041-01-02"})
	if err != nil {
		t.Fatal(err)
	}
	s := mustParseInterval(t, "every 12h from 2041-01-01 20:00 Asia/Seoul")
	if s.IntervalDependsOnZone() || !s.Excluding(dates).IntervalDependsOnZone() {
		t.Error("the zone must matter only with excluded dates")
	}
	second := firstFires(s.Excluding(dates), time.Time{}, 2)[1]
	if got := second.In(s.Location()).Format(time.DateTime); got != "2041-01-03 08:00:00" {
		t.Errorf("the second fire time is %s", got)
	}
}

func TestFromTakesOnlyANamedZone(t *testing.T) {
	t.Parallel()
	paris, err := time.LoadLocation("Europe/Paris")
	if err != nil {
		t.Fatal(err)
	}
	at := time.Date(2041, time.July, 1, 9, 0, 0, 0, paris)
	for zone, want := range map[*time.Location]string{
		paris:                       "every 1d from 2041-07-01 09:00 Europe/Paris",
		time.UTC:                    "every 24h from 2041-07-01T07:00:00Z",
		time.FixedZone("CET", 3600): "every 24h from 2041-07-01T07:00:00Z",
	} {
		if got := Every(24 * time.Hour).From(at.In(zone)).String(); got != want {
			t.Errorf("in %s: got %q, want %q", zone, got, want)
		}
	}
}
