package runscmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

const (
	defaultRuns   = 50 // default for --limit
	defaultFollow = 10 // default for --limit with --follow
)

// New returns the "runs" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:      "runs",
		Usage:     "list running, waiting and finished runs, newest first",
		ArgsUsage: "[JOB]",
		Description: `Lists running and waiting runs first, followed by finished runs. Finished runs come from each job's
history and from the incident log, which holds the latest 10,000 unsuccessful outcomes of all jobs.
--failed reads the incident log instead of the jobs, so it is fast even with many jobs.
POD is "-" if the store did not keep the name, as for a scheduled run that succeeded without output.

Tasks appear only with their unsuccessful outcomes, and not at all with --queue or --label. To see
a task's runs, give its ID as JOB. To find the ID, use belfry task list.

With more than 10,000 jobs, the command reads only the jobs that are running, failing or due soon,
and the incident log. Most successful runs are then missing. A note on standard error says so, and
each JSON object has "incomplete": true. For a complete list, give a JOB, a --prefix that matches at
most 10,000 jobs, or --all.

With --since, --until or --before, the command also reads the archive if the pods have one (see
belfry pod --archive). The archive keeps the outcomes of deleted jobs too. If outcomes of that period
may be missing, a note on standard error gives the reason, and each JSON object has
"incomplete": true.

If there are more outcomes than --limit, the last line shows how to get the next page.

--follow prints new runs and outcomes, oldest first, until you press Ctrl-C. With --output json it
prints one object per line.

  belfry runs backup
  belfry runs backup --since -90d
  belfry runs --failed --since -24h
  belfry runs --live --queue mail
  belfry runs --follow --label team=sales --output json`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.BoolFlag{Name: "failed", Usage: "show only failed, timed-out and lost runs"},
			&cli.BoolFlag{Name: "live", Usage: "show only running and waiting runs; for tasks, use belfry task list"},
			&cli.StringSliceFlag{Name: "outcome", Usage: "show only runs with this `OUTCOME`: succeeded, failed, timed-out, cancelled, lost, skipped-misfire or skipped-overlap; may be repeated"},
			&cli.StringFlag{Name: "prefix", Usage: "show only runs of jobs whose ID starts with `PREFIX`"},
			&cli.BoolFlag{Name: "all", Usage: "read every job, even if there are more than 10,000; --wait then limits each read"},
			&cli.StringFlag{Name: "queue", Usage: "show only runs of jobs in `QUEUE`"},
			&cli.StringSliceFlag{Name: "label", Usage: "show only runs of jobs with the label `KEY=VALUE`; if repeated, all labels must match"},
			&cli.StringFlag{Name: "since", Usage: "hide runs that ended before `TIME` (an RFC 3339 timestamp, or a relative time such as -2h)"},
			&cli.StringFlag{Name: "until", Usage: "hide runs that ended at or after `TIME` (an RFC 3339 timestamp, or a relative time such as -1h)"},
			&cli.IntFlag{Name: "limit", Value: defaultRuns, Usage: "maximum `NUMBER` of finished runs to show; 0 means no limit; --follow changes the default to 10"},
			&cli.StringFlag{Name: "before", Usage: "show the next page of runs; copy `CURSOR` from the last line of the previous page"},
			&cli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "keep printing new runs and outcomes until Ctrl-C"},
			&cli.DurationFlag{Name: "for", Usage: "with --follow, stop following after `DURATION`"},
			cmdutil.ArchiveFlag(),
		),
		Action: env.Action(listRuns),
	}
}

func listRuns(env *cmdutil.Env, c *cli.Context) error {
	q, err := runsQuery(c, time.Now())
	if err != nil {
		return err
	}
	list := func(ctx context.Context, s client.Client) error {
		if c.Bool("follow") {
			return followRuns(env, c, s, q)
		}
		found, err := q.read(ctx, s)
		if err != nil {
			return err
		}
		defer warnIncomplete(env, found.incomplete)
		defer warnMissing(env, found.missing)
		nextPage := func(w io.Writer) {
			if found.more {
				fmt.Fprintf(w, "(for the next page, add --before %s)\n", output.ShellWord(cursorOf(found.lines[len(found.lines)-1].Outcome).String()))
			}
		}
		if c.String(cmdutil.FlagOutput) != output.FormatTable {
			defer nextPage(env.Stderr)
		}
		return env.Print(c, found.lines, func(w io.Writer) {
			output.Row(w, runsHeader()...)
			for i := range found.lines {
				output.Row(w, found.lines[i].cells(found.now)...)
			}
			nextPage(w)
		})
	}
	if q.live || c.Bool("follow") || q.since.IsZero() && q.end().IsZero() && !c.IsSet(cmdutil.FlagArchive) {
		return env.WithClient(c, list)
	}
	return env.WithArchive(c, func(ctx context.Context, s client.Client, r archive.Reader) error {
		q.archive = r
		return list(ctx, s)
	})
}

// A runQuery holds the parsed filters of "belfry runs".
type runQuery struct {
	jobs     core.JobQuery // selects the jobs if job is empty
	job      string
	outcomes []core.OutcomeKind // empty selects all outcomes and live runs
	live     bool               // select only live runs
	since    time.Time
	until    time.Time
	before   cursor
	limit    int  // maximum number of outcomes; 0 means no limit
	all      bool // read every job, however many there are

	archive archive.Reader // nil if only the store is read
}

func runsQuery(c *cli.Context, now time.Time) (*runQuery, error) {
	q := &runQuery{live: c.Bool("live"), limit: c.Int("limit"), all: c.Bool("all")}
	var err error
	if q.job, err = optionalJob(c); err != nil {
		return nil, err
	}
	if q.limit < 0 {
		return nil, cmdutil.Usagef("--limit: %d is negative; use 0 for no limit", q.limit)
	}
	if q.outcomes, err = parseOutcomes(c); err != nil {
		return nil, err
	}
	q.jobs.Queue, q.jobs.Prefix = c.String("queue"), c.String("prefix")
	if q.jobs.Labels, err = cmdutil.ParseLabels(c.StringSlice("label")); err != nil {
		return nil, err
	}
	if q.since, err = cmdutil.ParseTime("since", c.String("since"), now); err != nil {
		return nil, err
	}
	if q.until, err = cmdutil.ParseTime("until", c.String("until"), now); err != nil {
		return nil, err
	}
	if q.before, err = parseCursor(c.String("before")); err != nil {
		return nil, err
	}
	if err := q.check(c); err != nil {
		return nil, err
	}
	return q, nil
}

// optionalJob returns the JOB argument, or "" if there is none.
func optionalJob(c *cli.Context) (string, error) {
	switch args := c.Args().Slice(); len(args) {
	case 0:
		return "", nil
	case 1:
		if args[0] == "" {
			return "", cmdutil.Usagef("the JOB argument is empty; give a job ID, or omit the argument to show all jobs")
		}
		return args[0], nil
	default:
		return "", cmdutil.Usagef("unexpected argument %q; give one job ID, or none to show all jobs", args[1])
	}
}

func parseOutcomes(c *cli.Context) ([]core.OutcomeKind, error) {
	var kinds []core.OutcomeKind
	for _, list := range c.StringSlice("outcome") {
		for _, name := range cmdutil.ParseList(list) {
			var kind core.OutcomeKind
			if err := kind.UnmarshalText([]byte(name)); err != nil {
				return nil, cmdutil.Usagef("--outcome: unknown outcome %q; use succeeded, failed, timed-out, cancelled, lost, skipped-misfire or skipped-overlap", name)
			}
			kinds = append(kinds, kind)
		}
	}
	if c.Bool("failed") {
		kinds = append(kinds, core.Failed, core.TimedOut, core.Lost)
	}
	return kinds, nil
}

// check rejects conflicting flags and applies the default limit for --follow.
func (q *runQuery) check(c *cli.Context) error {
	follow, length := c.Bool("follow"), c.Duration("for")
	ends := !q.until.IsZero() || !q.before.ended.IsZero()
	switch {
	case q.live && len(q.outcomes) > 0:
		return cmdutil.Usagef("--live cannot be combined with --outcome or --failed, because live runs have no outcome yet")
	case q.live && (ends || !q.since.IsZero()):
		return cmdutil.Usagef("--live cannot be combined with --since, --until or --before, because live runs have no end time")
	case q.job != "" && (q.jobs.Queue != "" || len(q.jobs.Labels) > 0):
		return cmdutil.Usagef("--queue and --label cannot be combined with the job ID %q; remove either those flags or the job ID", q.job)
	case q.job != "" && q.jobs.Prefix != "":
		return cmdutil.Usagef("--prefix cannot be combined with the job ID %q; remove one of them", q.job)
	case c.IsSet(cmdutil.FlagArchive) && (q.live || follow):
		return cmdutil.Usagef("--archive cannot be combined with --live or --follow, because the archive has only finished runs; remove one of the flags")
	case q.all && follow:
		return cmdutil.Usagef("--all cannot be combined with --follow, because each poll would read every job; use --prefix")
	case c.IsSet("for") && (!follow || length <= 0):
		return cmdutil.Usagef("--for requires --follow and a positive duration; for example, use \"--follow --for 30s\"")
	case follow && ends:
		return cmdutil.Usagef("--follow cannot be combined with --until or --before, because those flags select only past runs")
	case !q.since.IsZero() && !q.until.IsZero() && !q.since.Before(q.until):
		return cmdutil.Usagef("--until must be later than --since")
	}
	if follow && !c.IsSet("limit") {
		q.limit = defaultFollow
	}
	return nil
}

// wantsLive reports whether the query includes running and waiting runs.
func (q *runQuery) wantsLive() bool { return len(q.outcomes) == 0 && q.before.ended.IsZero() }

func (q *runQuery) selects(o *core.Outcome) bool {
	switch {
	case q.live, len(q.outcomes) > 0 && !slices.Contains(q.outcomes, o.Kind):
		return false
	case o.Ended.Before(q.since), !q.until.IsZero() && !o.Ended.Before(q.until):
		return false
	}
	return q.before.ended.IsZero() || cursorOf(o).compare(q.before) < 0
}
