package jobcmd

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
)

// definitionFlags returns the flags that define a job. Each flag sets one field, so an update
// changes only the fields that were given.
func definitionFlags() []cli.Flag {
	return cmdutil.JoinFlags(scheduleFlags(), policyFlags(), []cli.Flag{
		&cli.StringFlag{Name: "handler", Usage: "`NAME` of the handler to run: exec, http, log, record or a custom handler; defaults to the job ID"},
		&cli.StringFlag{Name: "payload", Usage: "`JSON` payload for the handler; use @FILE to read a file, or \"-\" for standard input"},
		&cli.StringFlag{Name: "params", Usage: "`LIST` of the parameters that a manual run can set, in job file syntax, such as \"[{name: customer, required: true}]\""},
		&cli.StringFlag{Name: "description", Usage: "`TEXT` that explains the job on its dashboard page and in its alerts"},
		&cli.StringFlag{Name: "runbook", Usage: "`URL` of instructions, which the job's dashboard page and its alerts link to"},
		&cli.StringFlag{Name: "queue", Usage: "`QUEUE` of the job; only pods that serve this queue run the job; defaults to the queue named \"default\""},
		&cli.StringSliceFlag{Name: "label", Usage: "add a label in the form `KEY=VALUE`, for filtering jobs. To remove a label, write its key followed by a hyphen, such as \"team-\". May be repeated"},
		&cli.IntFlag{Name: "keep", Usage: "`NUMBER` of outcomes to keep in the job's history (maximum: 200); -1 disables the history. The default is 20 for most jobs, 5 for jobs that fire more than once a minute, and 200 for jobs that run on every pod"},
		&cli.DurationFlag{Name: "retention", Usage: "`DURATION` for which a finished one-off job, or a run started with \"belfry job run --payload\", stays in the store; default 168h (one week)"},
		&cli.Uint64Flag{Name: "revision", Usage: "revision `NUMBER` of the job definition; if the stored job has a higher revision, belfry keeps the stored definition"},
	})
}

func scheduleFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "schedule", Usage: "`SCHEDULE` in job file syntax, such as \"every 5s\", \"cron 0 9 * * MON-FRI Asia/Seoul\", \"at 2026-01-02T03:04:05Z\" or \"manual\". Repeat the flag, or separate schedules with \";\", to run the job on several schedules"},
		&cli.DurationFlag{Name: "every", Usage: "run the job every `DURATION`; fire times are aligned to the Unix epoch, regardless of when you add the job"},
		&cli.DurationFlag{Name: "after-completion", Usage: "run the job `DURATION` after its previous run has ended (a fixed delay); a new job runs immediately"},
		&cli.StringSliceFlag{Name: "cron", Usage: "run the job on the cron schedule `EXPR`. The expression has five fields, optionally preceded by a seconds field. A time zone is required (see --tz). Repeat the flag to run the job on several schedules"},
		&cli.StringFlag{Name: "tz", Usage: "IANA time `ZONE` in which to interpret cron schedules and local times; if you omit this flag when updating a job, the job keeps its zone"},
		&cli.StringFlag{Name: "at", Usage: "run the job once at `TIME`. Give an RFC 3339 timestamp, an offset from now such as \"+90m\", or a local time such as \"2026-12-24 18:00\". A local time requires --tz"},
		&cli.DurationFlag{Name: "jitter", Usage: "delay each start by a pseudo-random amount of up to `DURATION`"},
		&cli.StringFlag{Name: "not-before", Usage: "do not schedule runs before `TIME`"},
		&cli.StringFlag{Name: "not-after", Usage: "do not schedule runs after `TIME`"},
		&cli.StringSliceFlag{Name: "days-off", Usage: "do not schedule runs on the dates in `CALENDAR` (see \"belfry calendar\"); may be repeated"},
		&cli.IntFlag{Name: "max-runs", Usage: "`NUMBER` of scheduled runs after which the job stops firing; 0 means no limit"},
	}
}

func policyFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "overlap", Usage: "`POLICY` for a run that becomes due before the previous run has ended: skip (default), allow, queue or replace"},
		&cli.StringFlag{Name: "misfire", Usage: "`POLICY` for missed fire times (misfires): \"once\" (the default) runs only the latest due fire time, \"skip\" runs none, and \"all\" runs each missed fire time"},
		&cli.DurationFlag{Name: "misfire-after", Usage: "treat a run as missed if it is more than `DURATION` late. The default is three times the job's interval, but at least 5s and at most 1m"},
		&cli.DurationFlag{Name: "misfire-until", Usage: "skip missed runs that are more than `DURATION` late. The default is 24h. If the misfire policy is \"once\" and the job's interval is shorter than 24h, the default is that interval"},
		&cli.IntFlag{Name: "misfire-limit", Usage: "maximum `NUMBER` of missed runs to execute when the misfire policy is \"all\". The most recent runs are executed, and the rest are skipped. The default is 100"},
		&cli.StringFlag{Name: "recover", Usage: "`POLICY` for a run whose pod died: \"abandon\" (the default) gives at-most-once execution, and \"rerun\" gives at-least-once execution"},
		&cli.StringFlag{Name: "disconnect", Usage: "`POLICY` for a run whose pod cannot reach the backend: \"continue\" (the default) lets the handler run, and \"stop\" cancels the handler before another pod can take over"},
		&cli.StringFlag{Name: "claim", Usage: "`POLICY` that decides when a pod reserves a run: \"ahead\" (just before the fire time), \"at\" (at the fire time) or \"auto\" (the default). The \"auto\" policy selects \"ahead\" if the job fires more than once a minute, and \"at\" otherwise. A job in a concurrency group is never claimed ahead"},
		&cli.IntFlag{Name: "retry-max", Usage: "maximum `NUMBER` of retries after a failure or timeout; default 0"},
		&cli.DurationFlag{Name: "retry-delay", Usage: "`DURATION` to wait before the first retry; the delay doubles for each further retry; default 10s"},
		&cli.DurationFlag{Name: "retry-cap", Usage: "maximum `DURATION` between retries; default 1h, or --retry-delay if that is longer"},
		&cli.Float64Flag{Name: "retry-jitter", Usage: "maximum random variation of each retry delay, as a `FRACTION` of the delay (range: 0 to 1); if the flag is omitted or 0, the fraction is 0.1"},
		&cli.DurationFlag{Name: "timeout", Usage: "maximum `DURATION` of one attempt; by default there is no limit"},
		&cli.StringFlag{Name: "group", Usage: "`NAME` of a concurrency group; the jobs in a group share a cluster-wide limit on concurrent runs (see --group-limit)"},
		&cli.IntFlag{Name: "group-limit", Usage: "maximum `NUMBER` of concurrent runs in the job's concurrency group; default 1, or 200 with --group-rate"},
		&cli.StringFlag{Name: "group-rate", Usage: "maximum `RATE` at which attempts start in the job's group, across the cluster, such as \"100/1m\"; an empty value removes the limit"},
		&cli.StringSliceFlag{Name: "on-success", Usage: "`ID` of a downstream job to run after each successful run; may be repeated"},
		&cli.StringSliceFlag{Name: "on-failure", Usage: "`ID` of a downstream job to run after each failed run. A run has failed if its last attempt returned an error, timed out or was lost. This flag may be repeated"},
		&cli.StringSliceFlag{Name: "on-end", Usage: "`ID` of a downstream job to run after each run, whatever its outcome; may be repeated"},
		&cli.StringSliceFlag{Name: "requires", Usage: "`ID` of an upstream job that must succeed first. Repeat the flag to run the job once when all of them have succeeded. Each upstream job must name this job in --on-success"},
		&cli.DurationFlag{Name: "requires-within", Usage: "maximum `DURATION` between the fire times of the required jobs' runs; by default there is no limit"},
		&cli.StringFlag{Name: cmdutil.FlagEveryPod, Usage: "run the job on every pod that has the job's handler and serves the job's queue. To run it only on pods with certain labels, give a list of `LABELS` such as \"disk=ssd,zone=a\""},
		&cli.IntFlag{Name: "priority", Usage: "priority `NUMBER` from -100 to 100; among a pod's runs that are due at the same time or already claimed, the highest priority starts first"},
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
	return func(job *core.Job) error {
		setIfGiven(c, "params", func(string) []core.Param { return params }, &job.Params)
		setIfGiven(c, "payload", func(string) core.Payload { return payload }, &job.Payload)
		return errors.Join(
			defineWork(c, job),
			defineSchedule(c, job, now),
			defineBounds(c, job, now),
			definePolicies(c, job),
		)
	}, nil
}

func defineWork(c *cli.Context, job *core.Job) error {
	setIfGiven(c, "handler", c.String, &job.Handler)
	setIfGiven(c, "queue", c.String, &job.Queue)
	setIfGiven(c, "description", c.String, &job.Description)
	setIfGiven(c, "runbook", c.String, &job.Runbook)
	setIfGiven(c, "keep", c.Int, &job.Keep)
	setIfGiven(c, "retention", c.Duration, &job.Retention)
	setIfGiven(c, "revision", c.Uint64, &job.Revision)
	return defineLabels(c, job)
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

func definePolicies(c *cli.Context, job *core.Job) error {
	setIfGiven(c, "misfire-after", c.Duration, &job.Misfire.After)
	setIfGiven(c, "misfire-until", c.Duration, &job.Misfire.Until)
	setIfGiven(c, "misfire-limit", c.Int, &job.Misfire.Limit)
	setIfGiven(c, "retry-max", c.Int, &job.Retry.Max)
	setIfGiven(c, "retry-delay", c.Duration, &job.Retry.Delay)
	setIfGiven(c, "retry-cap", c.Duration, &job.Retry.Cap)
	setIfGiven(c, "retry-jitter", c.Float64, &job.Retry.Jitter)
	setIfGiven(c, "timeout", c.Duration, &job.Timeout)
	setIfGiven(c, "priority", c.Int, &job.Priority)
	setIfGiven(c, "on-success", nonEmptyValues(c), &job.OnSuccess)
	setIfGiven(c, "on-failure", nonEmptyValues(c), &job.OnFailure)
	setIfGiven(c, "on-end", nonEmptyValues(c), &job.OnEnd)
	defineJoin(c, job)
	setIfGiven(c, cmdutil.FlagEveryPod, c.String, &job.EveryPod)
	setIfGiven(c, "group", c.String, &job.Group)
	setIfGiven(c, "group-limit", c.Int, &job.GroupLimit)
	return errors.Join(
		cmdutil.SetText(c, "group-rate", &job.GroupRate),
		cmdutil.SetText(c, "overlap", &job.Overlap),
		cmdutil.SetText(c, "misfire", &job.Misfire.Mode),
		cmdutil.SetText(c, "recover", &job.Recover),
		cmdutil.SetText(c, "disconnect", &job.Disconnect),
		cmdutil.SetText(c, "claim", &job.Claim),
	)
}

// nonEmptyValues returns a function that reads a repeatable flag and drops empty values. Passing ""
// for the flag therefore clears the list.
func nonEmptyValues(c *cli.Context) func(flag string) []string {
	return func(flag string) []string {
		return slices.DeleteFunc(c.StringSlice(flag), func(name string) bool { return name == "" })
	}
}

func setIfGiven[T any](c *cli.Context, flag string, value func(string) T, field *T) {
	if c.IsSet(flag) {
		*field = value(flag)
	}
}
