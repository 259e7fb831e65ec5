package jobcmd

import (
	"slices"
	"strings"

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
// zone of --tz, or else the zone of the job's current schedule.
func scheduleFlag(c *cli.Context, current core.Schedule) (core.Schedule, error) {
	text := strings.Join(c.StringSlice("schedule"), ";")
	zoneUsed := false
	if zone := defaultZone(c, current); zone != "" {
		text, zoneUsed = explain.WithDefaultZone(text, zone)
	}
	schedule, err := core.ParseSchedule(text)
	if err != nil || zoneUsed {
		return schedule, cmdutil.WithFlagNames(c, err)
	}
	return schedule, noZone(c)
}

// everyFlag returns the interval of --every, with the start of the job's current interval.
func everyFlag(c *cli.Context, current core.Schedule) (core.Schedule, error) {
	var starts []string
	for _, part := range current.Parts() {
		if start := explain.StartOf(part); start != "" && !slices.Contains(starts, start) {
			starts = append(starts, start)
		}
	}
	every := core.Every(c.Duration("every"))
	switch {
	case len(starts) == 0 || every.Err() != nil:
		return every, noZone(c)
	case len(starts) > 1:
		return every, cmdutil.Usagef("--every: the schedule %q has several starts; give the new schedule with --schedule", current)
	}
	every, err := core.ParseSchedule(every.String() + " from " + starts[0])
	switch {
	case err != nil:
		return every, cmdutil.WithFlagNames(c, err)
	case c.IsSet("tz") && explain.NamedZone(every) != "":
		return inZone(every, c.String("tz"))
	}
	return every, noZone(c)
}

// changeZone applies --tz to the job's schedule when no schedule flag was given.
func changeZone(c *cli.Context, job *core.Job) (err error) {
	zones := explain.Zones(job.Schedule)
	switch bounds := c.IsSet("not-before") || c.IsSet("not-after"); {
	case len(zones) == 1:
		parts := job.Schedule.Parts()
		for i := range parts {
			if parts[i], err = inZone(parts[i], c.String("tz")); err != nil {
				return err
			}
		}
		job.Schedule = core.Union(parts...)
		return nil
	case bounds || job.Schedule == (core.Schedule{}):
		return nil
	case len(zones) > 1:
		return cmdutil.Usagef("--tz: the schedule %q uses several time zones; give each part again with --schedule or --cron", job.Schedule)
	}
	return cmdutil.Usagef("--tz: the schedule %q does not use a time zone; remove --tz, or switch to --cron", job.Schedule)
}

// inZone returns one part of a schedule with the same local times in another time zone. A part that
// names no zone stays as it is.
func inZone(part core.Schedule, zone string) (core.Schedule, error) {
	if expr, _, isCron := explain.CronOf(part); isCron {
		return core.Cron(expr, zone), nil
	}
	old := explain.NamedZone(part)
	if old == "" {
		return part, nil
	}
	if _, bad := timetext.Zone(zone); bad != nil {
		return part, cmdutil.Usagef("--tz: %w", bad)
	}
	moved, err := core.ParseSchedule(strings.TrimSuffix(part.String(), old) + zone)
	if err != nil {
		return part, cmdutil.Usagef("--tz: %w", err)
	}
	return moved, nil
}

// defaultZone returns the zone of --tz, or else the only zone that s names. It returns "" if there is
// no such zone.
func defaultZone(c *cli.Context, s core.Schedule) string {
	if zones := explain.Zones(s); !c.IsSet("tz") && len(zones) == 1 {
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
