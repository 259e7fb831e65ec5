package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestClockChangesAreMarked(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ at, zone, want string }{
		{"2026-03-29T01:00:00Z", "Europe/Paris", "at the clock change: 02:00 to 03:00 does not exist"},
		{"2026-03-29T00:59:00Z", "Europe/Paris", "clocks go forward 1h on this day"},
		{"2026-03-29T20:00:00Z", "Europe/Paris", "clocks go forward 1h on this day"},
		{"2026-03-28T20:00:00Z", "Europe/Paris", ""},
		{"2026-03-30T10:00:00Z", "Europe/Paris", ""},
		{"2026-10-25T00:00:00Z", "Europe/Paris", "occurs twice; this is the first"},
		{"2026-10-25T00:59:59Z", "Europe/Paris", "occurs twice; this is the first"},
		{"2026-10-25T01:00:00Z", "Europe/Paris", "occurs twice; this is the second"},
		{"2026-10-25T01:59:59Z", "Europe/Paris", "occurs twice; this is the second"},
		{"2026-10-25T02:00:00Z", "Europe/Paris", "clocks go back 1h on this day"},
		{"2026-10-24T23:59:00Z", "Europe/Paris", "clocks go back 1h on this day"},
		{"2026-10-03T15:30:00Z", "Australia/Lord_Howe", "at the clock change: 02:00 to 02:30 does not exist"},
		{"2026-04-04T14:45:00Z", "Australia/Lord_Howe", "occurs twice; this is the first"},
		{"2011-12-30T10:00:00Z", "Pacific/Apia", "at the clock change: 00:00 to 00:00 does not exist"},
		{"2028-12-31T12:00:00Z", "UTC", ""},
		{"2088-12-31T12:00:00Z", "Europe/Paris", ""},
	} {
		at, err := time.Parse(time.RFC3339, c.at)
		if err != nil {
			t.Fatal(err)
		}
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Fatal(err)
		}
		if got := clockChange(at.In(zone)); !strings.Contains(got, c.want) || (c.want == "") != (got == "") {
			t.Errorf("%s in %s: got %q, want %q", c.at, c.zone, got, c.want)
		}
	}
}

// TestPreviousFire compares previousFire with a forward iteration over the schedule.
func TestPreviousFire(t *testing.T) {
	t.Parallel()
	for _, schedule := range []core.Schedule{
		core.Every(1500 * time.Millisecond), core.Every(time.Hour).From(time.Date(2026, 3, 1, 0, 30, 0, 0, time.UTC)),
		core.Cron("0 9 * * MON-FRI", "Europe/Berlin"), core.Cron("* * 9-10 * * *", "UTC"), core.Cron("0 0 29 2 *", "UTC"),
		core.At(time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)),
	} {
		job := core.Job{ID: "j", Schedule: schedule, NotBefore: time.Date(2026, 1, 15, 0, 0, 0, 0, time.UTC)}
		for _, at := range []time.Time{
			time.Date(2026, 1, 15, 0, 0, 0, 0, time.UTC), time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC),
			time.Date(2026, 3, 2, 0, 0, 0, 1000, time.UTC), time.Date(2026, 3, 30, 7, 0, 0, 0, time.UTC),
		} {
			var want time.Time
			for f := NextFire(&job, job.NotBefore.Add(-time.Millisecond)); !f.IsZero() && f.Before(at); f = NextFire(&job, f) {
				want = f
			}
			if got := PreviousFire(&job, at); !got.Equal(want) {
				t.Errorf("%s before %v: got %v, want %v", schedule, at, got, want)
			}
		}
	}
}
