package cli

import (
	"strings"
	"testing"
)

func TestUpdateKeepsTheStartAndZoneOfASchedule(t *testing.T) {
	t.Parallel()
	const (
		start  = " from 2041-03-18 09:00 Europe/Paris"
		sprint = "every 2w" + start
	)
	for _, c := range []struct{ stored, flags, want string }{
		{sprint, "--timeout|1h", sprint},
		{sprint, "--every|3w", "every 3w" + start},
		{sprint, "--every|48h", "every 2d" + start},
		{sprint, "--every|36h", "every 36h" + start},
		{sprint, "--tz|Asia/Seoul", "every 2w from 2041-03-18 09:00 Asia/Seoul"},
		{sprint, "--every|1w|--tz|Asia/Seoul", "every 1w from 2041-03-18 09:00 Asia/Seoul"},
		{sprint, "--cron|0 9 * * MON", "cron 0 9 * * MON Europe/Paris"},
		{sprint, "--at|2041-07-01 09:00", "at 2041-07-01T07:00:00Z"},
		{sprint, "--schedule|every 1w from 2041-03-19 10:00", "every 1w from 2041-03-19 10:00 Europe/Paris"},
		{sprint, "--schedule|every 1h", "every 1h"},
		{"every 1h from 2041-03-18T08:30:00Z", "--every|2h", "every 2h from 2041-03-18T08:30:00Z"},
		{"cron 0 9 * * * Asia/Seoul", "--schedule|cron 0 8 * * *", "cron 0 8 * * * Asia/Seoul"},
		{"cron 0 8 * * * Europe/Paris; " + sprint, "--tz|Asia/Seoul", `"cron 0 8 * * * Asia/Seoul; every 2w from 2041-03-18 09:00 Asia/Seoul"`},
	} {
		withFleet(t, 0, noWork, func(f *virtualFleet) {
			f.runArgs(0, []string{"job", "add", "j", "--handler", "work", "--schedule", c.stored})
			f.runArgs(0, strings.Split("job|update|j|"+c.flags, "|"))
			f.run(0, "job export", "schedule: "+c.want+"\n")
		})
	}
}

func TestUpdateDoesNotGuessAStartOrZone(t *testing.T) {
	t.Parallel()
	withFleet(t, 0, noWork, func(f *virtualFleet) {
		f.runArgs(0, []string{"job", "add", "j", "--handler", "work", "--schedule", "every 2w from 2041-03-18 09:00 Europe/Paris"})
		f.run(ExitUsage, "job update j --tz Europe/Pariss", "--tz")
		f.runArgs(0, []string{"job", "update", "j", "--schedule", "every 2w from 2041-03-18 09:00; every 1w from 2041-03-19 09:00 Asia/Seoul"})
		f.run(ExitUsage, "job update j --every 1w", "several starts")
		f.run(ExitUsage, "job update j --tz UTC", "several time zones")
	})
}
