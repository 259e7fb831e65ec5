package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/fieldflag"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/joblinks"
)

func addCommand(env *cmdutil.Env, definition []cli.Flag) *cli.Command {
	return &cli.Command{
		Name:      "add",
		Usage:     "create a job",
		ArgsUsage: "ID [-- PROGRAM ARGUMENTS...]",
		Description: `Set the schedule with one of --every, --cron (with --tz), --at, --after-completion and --schedule.
Repeat --cron or --schedule to give the job several schedules. A job with --requires needs no
schedule.

The arguments after "--" are a program for the exec handler to run. If a job with this ID exists,
the command fails unless you add --replace.

  belfry job add hello --every 5s --handler log --payload '{"message":"hello"}'
  belfry job add backup --cron "0 3 * * *" --tz Europe/Berlin --recover rerun --timeout 1h -- pg_dump -f /backup/db app
  belfry job add nightly --cron "30 2 * * *" --tz Europe/Paris --handler log --dry-run
  belfry job add ping --every 1m --handler http --payload '{"url":"https://example.com/ping"}' --retry-max 3
  belfry job add sync --cron "*/15 9-16 * * MON-FRI" --cron "0 * * * *" --tz Europe/Paris --handler log
  belfry job add poll --after-completion 5m --handler log
  belfry job add summary --requires orders --requires customers --requires-within 6h --handler log
  belfry job add once --at +10m --handler log
  belfry job add report --schedule "cron 0 9 * * MON-FRI Asia/Seoul" --handler report --label team=sales --misfire skip`,
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "validate the job and show its next fire times, but do not store the job. If a backend is configured, the command also checks whether the job ID is already in use"},
			&cli.BoolFlag{Name: "replace", Usage: "replace the definition if a job with this ID exists"},
		}, definition, cmdutil.ChangeFlags()),
		Action: env.Action(runAdd),
	}
}

func runAdd(env *cmdutil.Env, c *cli.Context) error {
	job, err := newJob(env, c)
	if err != nil {
		return err
	}
	result := redefinition{Job: job.ID, Change: "created"}
	if c.Bool("replace") {
		result.Change = "put"
	}
	if c.Bool("dry-run") {
		if err := compareStored(env, c, &result, &job); err != nil {
			return err
		}
		return printDryRun(env, c, &result, &job)
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) error {
		if c.Bool("replace") {
			if status, err := s.Job(ctx, job.ID); err == nil { // only a warning depends on the old definition
				result.old = &status.Job
			}
		}
		if err := storeJob(ctx, s, &job, c.Bool("replace")); err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		return printDefinition(ctx, env, c, s, &result)
	})
}

// storeJob stores job. It fails if the ID is in use, unless replace is true.
func storeJob(ctx context.Context, s client.Client, job *core.Job, replace bool) error { //nolint:revive // replace mirrors --replace
	if replace {
		return s.Put(ctx, *job)
	}
	err := s.Create(ctx, *job)
	if errors.Is(err, core.ErrExists) {
		return withExistsHint(err)
	}
	return err
}

func withExistsHint(err error) error {
	return fmt.Errorf("%w; change the job with \"belfry job update\", or add --replace", err)
}

// compareStored checks, for a dry run, whether the ID is in use and which fields would change. It
// skips the check if no backend is set.
func compareStored(env *cmdutil.Env, c *cli.Context, a *redefinition, job *core.Job) error {
	if _, err := env.BackendURL(c); err != nil {
		if len(job.DaysOff) > 0 {
			return cmdutil.Usagef("--days-off reads calendars from the backend, but no backend is set; add --%s", cmdutil.FlagBackend)
		}
		return nil // no backend is set
	}
	return env.WithClient(c, func(ctx context.Context, s client.Client) (err error) {
		if *job, err = s.Resolve(ctx, *job); err != nil {
			return cmdutil.WithFlagNames(c, err)
		}
		switch status, err := s.Job(ctx, job.ID); {
		case errors.Is(err, core.ErrNotFound):
			a.Findings = joblinks.NewChecker(s).CheckJoinsOf(ctx, nil, job)
			return nil
		case err != nil:
			return err
		case !c.Bool("replace"):
			return withExistsHint(fmt.Errorf("create job %q: %w", job.ID, core.ErrExists))
		default:
			a.stored = true
			if a.preview, err = previewStatus(ctx, s, &status, job); err != nil {
				return cmdutil.WithFlagNames(c, err)
			}
			a.Findings = joblinks.NewChecker(s).CheckJoinsOf(ctx, &status.Job, job)
			a.Fields, err = changesOf(&status.Job, job)
			return err
		}
	})
}

// newJob builds and validates a job from the command line.
func newJob(env *cmdutil.Env, c *cli.Context) (core.Job, error) {
	id, set, err := parseJobArgs(env, c)
	if err != nil {
		return core.Job{}, err
	}
	job := core.Job{ID: id}
	if len(fieldflag.List(c, "requires")) > 0 {
		job.Schedule = core.Manual()
	}
	if err := set(&job); err != nil {
		return job, err
	}
	if err := fieldflag.Job().ApplyZeros(c, &job); err != nil {
		return job, err
	}
	if job.Schedule == (core.Schedule{}) {
		return job, cmdutil.Usagef("the schedule is missing; add --every, --cron, --at or --after-completion, or use \"--schedule manual\" for a job that runs only on request")
	}
	if job.IsTask() {
		return job, cmdutil.Usagef("the ID %q is reserved for tasks; choose an ID without \"~\", or use \"belfry task enqueue\"", id)
	}
	known := job
	if c.Bool("replace") {
		known.Schedule = job.Schedule.Kept() // validate leniently, because the stored job may already have this schedule
	}
	if err := known.Validate(); err != nil {
		return job, cmdutil.WithFlagNames(c, err)
	}
	invalid := handlers.Check(&job)
	return job, cmdutil.WithFlagNames(c, invalid)
}

// parseJobArgs returns the job ID and a function that applies the command line to a job, including
// a program given after "--".
func parseJobArgs(env *cmdutil.Env, c *cli.Context) (id string, set func(*core.Job) error, err error) {
	args := c.Args().Slice()
	switch {
	case len(args) == 0:
		return "", nil, cmdutil.Usagef("ID is missing; see %s --help", c.Command.HelpName)
	case env.ArgsBeforeDash > 1:
		return "", nil, cmdutil.Usagef("unexpected argument %q; put \"--\" before a program to run, or use a flag such as \"--cron\" to give a schedule", args[1])
	case env.ArgsBeforeDash == 0:
		return "", nil, cmdutil.Usagef("ID is missing before \"--\"; see %s --help", c.Command.HelpName)
	}
	define, err := parseDefinition(env, c)
	if err != nil {
		return "", nil, err
	}
	argv := args[1:]
	if len(argv) > 0 && (c.IsSet("handler") || c.IsSet("payload")) {
		return "", nil, cmdutil.Usagef("unexpected argument %q; a program after \"--\" cannot be combined with --handler or --payload", argv[0])
	}
	return args[0], func(job *core.Job) error {
		if len(argv) > 0 {
			if err := setProgram(job, argv); err != nil {
				return err
			}
		}
		return define(job)
	}, nil
}
