package importer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTimerImportAfterCompletion(t *testing.T) {
	checkImports(t, []importCase{
		{
			name: "alone.units", text: timerWith("OnUnitInactiveSec=5min"),
			has: "schedule: every 5m after completion|set not_before", lacks: "Unix epoch|overlap: queue",
		},
		{
			name: "companions.units",
			text: timerWith("OnUnitInactiveSec=5min\nOnBootSec=1\nOnStartupSec=2\nOnActiveSec=3\nRandomizedDelaySec=1h\nPersistent=true"),
			has:  "schedule: every 5m after completion|jitter: 1h|OnBootSec=1|OnStartupSec=2|OnActiveSec=3", lacks: "misfire|left out",
		},
		{
			name: "shorter.units", text: timerWith("OnUnitActiveSec=1h\nOnUnitInactiveSec=5min"),
			has: "every 5m after completion|after a long run", lacks: "left out|group",
		},
		{
			name: "equal.units", text: timerWith("OnUnitInactiveSec=1h\nOnUnitActiveSec=1h"),
			has: "schedule: every 1h\n", lacks: "after completion|left out",
		},
		{
			name: "calendar.units", text: timerWith("OnCalendar=daily\nOnUnitInactiveSec=5min"),
			has: "cron 0 0 * * * UTC|every 5m after completion|only the job's own runs|group: a", lacks: "left out",
		},
		{name: "too-short.units", text: timerWith("OnUnitInactiveSec=1us"), has: "jobs: []|left out"},
	})
}

func TestTimerImportUnion(t *testing.T) {
	const officeHours = "OnCalendar=Mon..Fri 9..16:0/15\nOnCalendar=hourly\n"
	checkImports(t, []importCase{
		{
			name: "with.units", text: timerWith(officeHours),
			has: "cron */15 9-16 * * MON,TUE,WED,THU,FRI UTC; cron 0 * * * * UTC|0/15; OnCalendar=hourly|mode: skip|overlap: queue", lacks: "a-2|group",
		},
		{
			name: "persistent.units", text: timerWith("OnCalendar=weekly\nOnCalendar=monthly Asia/Tokyo\nPersistent=yes"),
			has: "MON UTC; cron 0 0 1 * * Asia/Tokyo", lacks: "misfire",
		},
		{
			name: "interval.units", text: timerWith("OnCalendar=daily\nOnUnitActiveSec=5h"),
			has: "UTC; every 5h|Unix epoch|skips all missed fire times", lacks: "a-2",
		},
		{
			name: "completion.units", text: timerWith(officeHours + "OnUnitInactiveSec=5min"),
			has: "UTC; cron|id: a-2|schedule: every 5m after completion|group: a", lacks: "a-3|left out",
		},
		{
			name: "bad-lines.units", text: timerWith("OnCalendar=*-02-30\nOnCalendar=soon\n" + officeHours),
			has: "*-02-30\n  # - left out|soon\n  # - left out|UTC; cron", lacks: "a-2|several jobs",
		},
		{
			name: "dates.units", text: timerWith("OnCalendar=2030-06-01,15 08:00 Europe/Paris"),
			has: "at 2030-06-01T06:00:00Z; at 2030-06-15T06:00:00Z",
		},
		{
			name: "month-ends.units", text: timerWith("OnCalendar=2031..2032-02~1"),
			has: "at 2031-02-28T00:00:00Z; at 2032-02-29T00:00:00Z",
		},
		{
			name: "weekdays.units", text: timerWith("OnCalendar=Fri 2030-*-13"),
			has: "at 2030-09-13T00:00:00Z; at 2030-12-13T00:00:00Z", lacks: "2030-01",
		},
		{name: "many-dates.units", text: timerWith("OnCalendar=2030-06-01..17"), has: "jobs: []|no year field"},
	})
}

func TestTimerImportSplitsLargeUnion(t *testing.T) {
	var lines strings.Builder
	var want []int
	for hour := range 20 {
		fmt.Fprintf(&lines, "OnCalendar=%d:00\n", hour)
		want = append(want, hour)
	}
	result, err := Timers([]Unit{{"-", timerWith(lines.String())}}, Options{Zone: "UTC"})
	if err != nil {
		t.Fatal(err)
	}
	if jobs, lost := result.Count(); jobs != 2 || lost != 0 {
		t.Fatalf("got %d jobs and %d entries left out, want 2 and 0", jobs, lost)
	}

	if remarks := result.Entries[1].Differs; !strings.Contains(remarks[0], "more schedules than one job can combine") {
		t.Errorf("the split is not reported: %q", remarks)
	}

	midnight := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	var hours []int
	for i := range result.Entries {
		e := &result.Entries[i]
		if e.Job.Group != "a" || e.Job.GroupLimit != 1 {
			t.Errorf("job %s can overlap the other job", e.Job.ID)
		}
		for fire := range e.Job.Schedule.After(midnight.Add(-time.Second)) {
			if fire.Day() != midnight.Day() {
				break
			}
			hours = append(hours, fire.Hour())
		}
	}
	if !slices.Equal(hours, want) {
		t.Errorf("the jobs fire at the hours %v, want %v", hours, want)
	}
}
