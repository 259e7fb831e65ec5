package jobcmd

import (
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/explain"
)

// cronFlag returns the union of the --cron expressions. An expression without a time zone gets the
// zone of --tz, or else the zone of the job's current schedule.
func cronFlag(c *cli.Context, current core.Schedule) (core.Schedule, error) {
	exprs := strings.Split(strings.Join(c.StringSlice("cron"), ";"), ";") // a value can hold several
	parts := make([]core.Schedule, len(exprs))
	for i, expr := range exprs {
		zone := defaultZone(c, current)
		mustMatch := len(exprs) == 1 && c.IsSet("tz") // --tz cannot be meant for another expression
		if _, own := timetext.CutZone(expr); own != "" && !mustMatch {
			zone = own
		}
		if zone == "" {
			return core.Schedule{}, cmdutil.Usagef("--cron needs a time zone; add \"--tz UTC\" or another IANA zone name%s", localZoneHint())
		}
		parts[i] = core.Cron(expr, zone)
	}
	return core.Union(parts...), nil
}

// scheduleFlag returns the union of the --schedule values. A part that lacks a time zone gets the
// zone of --tz.
func scheduleFlag(c *cli.Context) (core.Schedule, error) {
	text := strings.Join(c.StringSlice("schedule"), ";")
	zoneUsed := false
	if c.IsSet("tz") {
		text, zoneUsed = explain.WithDefaultZone(text, c.String("tz"))
	}
	schedule, err := core.ParseSchedule(text)
	if err != nil || zoneUsed {
		return schedule, cmdutil.WithFlagNames(c, err)
	}
	return schedule, noZone(c)
}

// changeZone applies --tz to the job's cron schedules when no schedule flag was given.
func changeZone(c *cli.Context, job *core.Job) error {
	zones := explain.CronZones(job.Schedule)
	switch bounds := c.IsSet("not-before") || c.IsSet("not-after"); {
	case len(zones) == 1:
		parts := job.Schedule.Parts()
		for i, part := range parts {
			if expr, _, isCron := explain.CronOf(part); isCron {
				parts[i] = core.Cron(expr, c.String("tz"))
			}
		}
		job.Schedule = core.Union(parts...)
		return nil
	case bounds || job.Schedule == (core.Schedule{}):
		return nil
	case len(zones) == 0 && job.Schedule.Location() != time.UTC:
		return cmdutil.Usagef("--tz: the time zone is part of the start of %q; give the schedule again with --schedule", job.Schedule)
	case len(zones) > 1:
		return cmdutil.Usagef("--tz: the schedule %q uses several time zones; give each part again with --schedule or --cron", job.Schedule)
	}
	return cmdutil.Usagef("--tz: the schedule %q does not use a time zone; remove --tz, or switch to --cron", job.Schedule)
}

// defaultZone returns the zone of --tz, or else the zone that all cron parts of s share. It returns
// "" if there is no such zone.
func defaultZone(c *cli.Context, s core.Schedule) string {
	if zones := explain.CronZones(s); !c.IsSet("tz") && len(zones) == 1 {
		return zones[0]
	}
	return c.String("tz")
}

// noZone returns an error if --tz is set but no other flag uses it.
func noZone(c *cli.Context) error {
	if !c.IsSet("tz") || c.IsSet("not-before") || c.IsSet("not-after") {
		return nil
	}
	return cmdutil.Usagef("--tz applies only to --cron, --at, --not-before, --not-after and a --schedule that lacks a zone; add one of those flags, or remove --tz")
}
