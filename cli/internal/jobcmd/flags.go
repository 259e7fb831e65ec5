package jobcmd

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/fieldflag"
	"github.com/belfry-io/belfry/core"
)

// definitionFlags returns the flags that define a job. Each flag sets one field, so an update
// changes only the fields that were given.
func definitionFlags() []cli.Flag {
	return slices.Concat(scheduleFlags(), fieldflag.Job().Flags())
}

// scheduleFlags returns the alternatives to --schedule.
func scheduleFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Name: "every", Usage: "run the job every `DURATION`; fire times are aligned to the Unix epoch, regardless of when you add the job. 1d is 24 hours and fires at midnight UTC; for a local time of day, use --cron. If you update an interval that has a start (\"from\"), it keeps that start and its time zone"},
		&cli.DurationFlag{Name: "after-completion", Usage: "run the job `DURATION` after its previous run has ended (a fixed delay); a new job runs immediately"},
		&cli.StringSliceFlag{Name: "cron", Usage: "run the job on the cron schedule `EXPR`. The expression has five fields, optionally preceded by a seconds field. A time zone is required (see --tz). Repeat the flag to run the job on several schedules"},
		&cli.StringFlag{Name: "tz", Usage: "IANA time `ZONE` in which to interpret cron schedules and local times; if you omit this flag when updating a job, the job keeps its zone"},
		&cli.StringFlag{Name: "at", Usage: "run the job once at `TIME`. Give an RFC 3339 timestamp, an offset from now such as \"+90m\", or a local time such as \"2026-12-24 18:00\". A local time requires --tz"},
	}
}

// parseDefinition returns a function that sets the job fields given on the command line. It reads
// files and standard input once, in advance, because an edit may call the function several times.
func parseDefinition(env *cmdutil.Env, c *cli.Context) (func(*core.Job) error, error) {
	now := time.Now()
	var payload core.Payload
	if c.String("payload") != "" { // an empty value removes the payload
		var err error
		if payload, err = env.ReadPayload(c.String("payload")); err != nil {
			return nil, err
		}
	}
	params, err := parseDeclarations(c)
	if err != nil {
		return nil, err
	}
	plain := fieldflag.Job().Without("params", "payload", "labels", "schedule")
	return func(job *core.Job) error {
		if c.IsSet("params") {
			job.Params = params
		}
		if c.IsSet("payload") {
			job.Payload = payload
		}
		err := errors.Join(
			defineLabels(c, job),
			defineSchedule(c, job, now), // the schedule provides the zone of the times below
			plain.Apply(c, job, func(flag string) (time.Time, error) { return jobTime(c, job, flag, now) }),
		)
		if len(job.Requires) == 0 && !c.IsSet("requires-within") {
			job.RequiresWithin = 0 // clearing the list also clears the window
		}
		return err
	}, nil
}

// defineLabels sets the labels given as KEY=VALUE and removes those given as KEY-. It keeps all
// other labels.
func defineLabels(c *cli.Context, job *core.Job) error {
	for _, text := range c.StringSlice("label") {
		key, removed := strings.CutSuffix(text, "-")
		if _, exists := job.Labels[key]; removed && !strings.Contains(text, "=") {
			if !exists {
				return cmdutil.Usagef("--label: job %q has no label %q to remove; to add the label instead, use \"--label %s=VALUE\"", job.ID, key, key)
			}
			delete(job.Labels, key)
			continue
		}
		labels, err := cmdutil.ParseLabels([]string{text})
		if err != nil {
			return err
		}
		if job.Labels == nil {
			job.Labels = map[string]string{}
		}
		maps.Copy(job.Labels, labels)
	}
	if len(job.Labels) == 0 {
		job.Labels = nil
	}
	return nil
}
