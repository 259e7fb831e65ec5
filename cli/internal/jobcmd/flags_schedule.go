package jobcmd

import (
	"errors"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/timetext"
)

// defineSchedule sets the job's schedule from the one schedule flag that was given. For a cron
// schedule, the expression and the time zone can be changed independently.
func defineSchedule(c *cli.Context, job *core.Job, now time.Time) error {
	var given []string
	for _, name := range []string{"schedule", "every", "cron", "at"} {
		if c.IsSet(name) {
			given = append(given, name)
		}
	}
	if len(given) > 1 {
		return cmdutil.Usagef("--%s and --%s cannot be combined; remove one of them", given[0], given[1])
	}
	expr, zone, isCron := cronOf(job.Schedule)
	if c.IsSet("tz") {
		zone = c.String("tz")
	}
	switch strings.Join(given, "") {
	case "":
		switch bounds := c.IsSet("not-before") || c.IsSet("not-after"); {
		case !c.IsSet("tz"):
		case isCron:
			job.Schedule = core.Cron(expr, zone)
		case job.Schedule != (core.Schedule{}) && !bounds:
			return cmdutil.Usagef("--tz: the schedule %q does not use a time zone; remove --tz, or switch to --cron", job.Schedule)
		}
	case "cron":
		_, own := timetext.CutZone(c.String("cron"))
		if own != "" && !c.IsSet("tz") {
			zone = own
		}
		if zone == "" {
			return cmdutil.Usagef("--cron needs a time zone; add \"--tz UTC\" or another IANA zone name%s", localZoneHint())
		}
		job.Schedule = core.Cron(c.String("cron"), zone)
	case "at":
		at, err := oneOffTime(c, job, now)
		if err != nil {
			return err
		}
		job.Schedule = core.At(at)
	case "every":
		job.Schedule = core.Every(c.Duration("every"))
		return noZone(c)
	case "schedule":
		schedule, err := core.ParseSchedule(c.String("schedule"))
		if err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		job.Schedule = schedule
		return noZone(c)
	}
	return nil
}

// noZone returns an error if --tz is set but no other flag uses it.
func noZone(c *cli.Context) error {
	if !c.IsSet("tz") || c.IsSet("not-before") || c.IsSet("not-after") {
		return nil
	}
	return cmdutil.Usagef("--tz applies only to --cron, --at, --not-before and --not-after; add one of those flags, or remove --tz")
}

// oneOffTime parses --at. Unlike the bounds of a schedule, it must not be empty.
func oneOffTime(c *cli.Context, job *core.Job, now time.Time) (time.Time, error) {
	if err := cmdutil.RejectEmptyTime(c, "at"); err != nil {
		return time.Time{}, err
	}
	return jobTime(c, job, "at", now)
}

// jobTime parses a time flag. A time without a zone is interpreted in the zone of --tz, or else in
// the zone of the job's cron schedule.
func jobTime(c *cli.Context, job *core.Job, flag string, now time.Time) (time.Time, error) {
	_, name, _ := cronOf(job.Schedule)
	if c.IsSet("tz") {
		name = c.String("tz")
	}
	if name == "" {
		return cmdutil.ParseTime(flag, c.String(flag), now)
	}
	zone, bad := timetext.Zone(name)
	if bad != nil {
		return time.Time{}, cmdutil.Usagef("--tz: %w", bad)
	}
	return cmdutil.ParseTimeIn(flag, c.String(flag), now, zone)
}

// cronOf returns the expression and time zone of a cron schedule. ok is false for other schedules.
func cronOf(s core.Schedule) (expr, zone string, ok bool) {
	text, ok := strings.CutPrefix(s.String(), "cron ")
	at := strings.LastIndexByte(text, ' ')
	if !ok || at < 0 {
		return "", "", false
	}
	return text[:at], text[at+1:], true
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

func defineBounds(c *cli.Context, job *core.Job, now time.Time) error {
	setIfGiven(c, "jitter", c.Duration, &job.Jitter)
	setIfGiven(c, "max-runs", c.Int, &job.MaxRuns)
	setIfGiven(c, "days-off", nonEmptyValues(c), &job.DaysOff)
	var errs []error
	for name, field := range map[string]*time.Time{"not-before": &job.NotBefore, "not-after": &job.NotAfter} {
		if c.IsSet(name) {
			t, err := jobTime(c, job, name, now)
			errs, *field = append(errs, err), t
		}
	}
	return errors.Join(errs...)
}
