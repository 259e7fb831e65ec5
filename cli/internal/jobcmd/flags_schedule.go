package jobcmd

import (
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// defineSchedule sets the job's schedule from the one schedule flag that was given. The expression
// or interval and the time zone can be changed independently.
func defineSchedule(c *cli.Context, job *core.Job, now time.Time) error {
	var given []string
	for _, name := range cmdutil.ScheduleFlags() {
		if c.IsSet(name) {
			given = append(given, name)
		}
	}
	switch {
	case len(given) > 1 && c.IsSet("after-completion"):
		return cmdutil.Usagef("--%s and --after-completion cannot be combined, because an interval after completion is the job's only schedule; remove one of them", given[0])
	case len(given) > 1:
		return cmdutil.Usagef("--%s and --%s cannot be combined; remove one of them, or repeat --schedule to give the job several schedules", given[0], given[1])
	}

	var err error
	switch strings.Join(given, "") {
	case "":
		if c.IsSet("tz") {
			err = changeZone(c, job)
		}
	case "cron":
		job.Schedule, err = cronFlag(c, job.Schedule)
	case "at":
		var at time.Time
		at, err = oneOffTime(c, job, now)
		job.Schedule = core.At(at)
	case "every":
		job.Schedule, err = everyFlag(c, job.Schedule)
	case "after-completion":
		job.Schedule = core.AfterCompletion(c.Duration("after-completion"))
		err = noZone(c)
	case "schedule":
		job.Schedule, err = scheduleFlag(c, job.Schedule)
	}
	return err
}

// oneOffTime parses --at. Unlike the bounds of a schedule, it must not be empty.
func oneOffTime(c *cli.Context, job *core.Job, now time.Time) (time.Time, error) {
	if err := cmdutil.RejectEmptyTime(c, "at"); err != nil {
		return time.Time{}, err
	}
	return jobTime(c, job, "at", now)
}

// jobTime parses a time flag. A time without a zone is interpreted in the zone of --tz, or else in
// the zone of the job's schedule.
func jobTime(c *cli.Context, job *core.Job, flag string, now time.Time) (time.Time, error) {
	name := defaultZone(c, job.Schedule)
	if name == "" {
		return cmdutil.ParseTime(flag, c.String(flag), now)
	}
	zone, bad := timetext.Zone(name)
	if bad != nil {
		return time.Time{}, cmdutil.Usagef("--tz: %w", bad)
	}
	return cmdutil.ParseTimeIn(flag, c.String(flag), now, zone)
}

// localZoneHint returns a hint that names this machine's time zone, which is usually the zone that
// the user wants. It returns "" if the zone is unknown or UTC.
func localZoneHint() string {
	link, err := os.Readlink("/etc/localtime")
	_, name, found := strings.Cut(link, "/zoneinfo/")
	if _, bad := timetext.Zone(name); err != nil || !found || bad != nil || strings.HasSuffix(name, "UTC") {
		return ""
	}
	return "; this machine's zone is " + name
}
