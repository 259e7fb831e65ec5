package transfercmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/transfer"
)

// NewMigrate returns the "migrate" command.
func NewMigrate(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "migrate",
		Usage: "move all jobs to another backend while they keep running",
		Description: `Start pods on the new backend with --standby, run this command, and then stop the old pods. Each fire
time is claimed in only one of the two backends. Group limits, chains and locks hold throughout.

The command first checks that the new backend has enough space and pods for all queues and handlers,
that the clocks agree, and that all pods support migration. A run finishes on the pod where it started,
so the command waits for long runs. Once it has started, the old backend rejects new jobs and tasks.
Holds and cordons move too, and the command names them.

If no old pod sends heartbeats, the command keeps waiting for their runs, because the pods may only
have lost their connection. Add --assume-dead if their processes have ended.

If the command is interrupted, run it again. To move back, swap --from and --to. If the new backend
fills up during the migration, the move back needs no free space there.

With --abandon, one backend (--backend) continues on its own. Use it if the other backend is lost, or
to end standby. An old backend then takes back the jobs that it has handed over, so stop the new pods
first.

  belfry migrate --from raft --to redis://localhost:6379/0 --dry-run
  belfry migrate --from raft --to redis://localhost:6379/0 --yes
  belfry migrate --abandon --backend raft`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.StringFlag{Name: "from", Usage: "`URL` of the backend that has the jobs"},
			&cli.StringFlag{Name: "to", Usage: "`URL` of the backend that receives the jobs"},
			&cli.BoolFlag{Name: "dry-run", Usage: "run the checks, but move nothing"},
			&cli.BoolFlag{Name: "allow-unserved", Usage: "migrate even if no pod of the new backend can run some of the jobs"},
			&cli.BoolFlag{Name: "assume-dead", Usage: "recover the runs of old pods that send no heartbeats, even if no old pod is left"},
			&cli.BoolFlag{Name: "abandon", Usage: "give up a migration, a restore or standby, and let the backend in --backend continue on its own"},
			cmdutil.YesFlag(),
			cmdutil.ActorFlag(),
		),
		Action: env.Action(runMigrate),
	}
}

// A migrationResult is the output of "belfry migrate".
type migrationResult struct {
	*admintype.MigrationPlan

	From     string `json:"from"`
	To       string `json:"to"`
	Finished bool   `json:"finished"` // false after a dry run or a failed check
}

func (r *migrationResult) table(w io.Writer) {
	output.Row(w, "from", r.From, output.Plural(r.SourcePods, "pod"))
	output.Row(w, "to", r.To, output.Plural(r.TargetPods, "pod"))
	output.Row(w, "jobs", r.Jobs)
	fmt.Fprintln(w)
	output.Warnings(w, r.Warnings...)
	for _, text := range r.Problems {
		fmt.Fprintln(w, "problem:", output.Cell(text))
	}
	switch {
	case len(r.Problems) > 0:
		fmt.Fprintln(w, "The checks failed, so nothing was changed.")
	case r.Finished, r.Action == admintype.MigrateNothing:
		fmt.Fprintln(w, "All jobs have moved. Point all clients at the new backend, and stop the old pods.")
	default:
		fmt.Fprintf(w, "The checks passed. Run the command without --dry-run to %s the migration.\n", r.Action)
	}
}

var errDryRun = errors.New("dry run")

func runMigrate(env *cmdutil.Env, c *cli.Context) error {
	if c.Bool("abandon") {
		return runAbandon(env, c)
	}
	if c.String("from") == "" || c.String("to") == "" {
		return cmdutil.Usagef("--from and --to are required; give the URLs of the old and the new backend")
	}
	from, err := open(env, c, "from", c.String("from"))
	if err != nil {
		return err
	}
	defer from.Close() //nolint:errcheck // every write has been acknowledged
	to, err := open(env, c, "to", c.String("to"))
	if err != nil {
		return err
	}
	defer to.Close() //nolint:errcheck // every write has been acknowledged

	r := &migrationResult{From: nameOf(c.String("from")), To: nameOf(c.String("to"))}
	status, started := &statusLine{w: env.Stderr}, false
	r.MigrationPlan, err = transfer.Migrate(env.WithActor(c.Context, c), from, to, core.MigrateOptions{
		SourceName: r.From, TargetName: r.To, AllowUnserved: c.Bool("allow-unserved"), AssumeDead: c.Bool("assume-dead"),
		Progress: status.show,
		Confirm: func(plan *admintype.MigrationPlan) (err error) {
			switch {
			case c.Bool("dry-run"):
				return errDryRun
			case !c.Bool("yes") && plan.Action != admintype.MigrateNothing:
				output.Warnings(env.Stderr, plan.Warnings...)
				err = env.Confirm(c.Context, fmt.Sprintf("Move %s from %s to %s?", output.Plural(plan.Jobs, "job"), r.From, r.To), "add --yes")
			}
			started = err == nil
			return err
		},
	})
	status.clear()
	switch r.Finished = err == nil; {
	case err == nil, errors.Is(err, errDryRun):
		return env.Print(c, r, r.table)
	case started && !errors.Is(err, core.ErrFull): // that error has its own remedy
		return fmt.Errorf("%w\nthe migration is unfinished, and some jobs may not run until you run the command again", err)
	case errors.Is(err, core.ErrRefused) && len(r.Problems) > 0:
		return errors.Join(env.Print(c, r, r.table), cmdutil.ErrReported)
	}
	return err
}

// nameOf returns the URL that clients can use, without secrets.
func nameOf(url string) string { return backend.Redact(cmdutil.ClientURL(url)) }

// A statusLine shows the progress of a migration. On a terminal it rewrites one line. Otherwise it
// prints a line from time to time.
type statusLine struct {
	w       io.Writer
	printed time.Time
	silent  bool // the latest status was core.Migration.Silent
}

const statusInterval = 10 * time.Second

func (s *statusLine) show(m *admintype.Migration) {
	if m.Silent && !s.silent {
		s.clear()
		fmt.Fprintf(s.w, "warning: %s; %s\n", explain.SilentSource, explain.SilentSourceRemedy)
	}
	s.silent = m.Silent

	text := explain.Printable(explain.MigrationProgress(m))
	switch {
	case output.IsTerminal(s.w):
		const width = 79 // a wrapped line could not be erased
		fmt.Fprintf(s.w, "\r\x1b[K%.*s", width, text)
	case s.printed.IsZero():
		s.printed = time.Now()
	case time.Since(s.printed) >= statusInterval:
		s.printed = time.Now()
		fmt.Fprintln(s.w, text)
	}
}

func (s *statusLine) clear() {
	if output.IsTerminal(s.w) {
		fmt.Fprint(s.w, "\r\x1b[K")
	}
}

// An abandoned is the output of "belfry migrate --abandon".
type abandoned struct {
	TakenBack int `json:"taken_back"` // jobs that had been handed over
}

func runAbandon(env *cmdutil.Env, c *cli.Context) error {
	if c.IsSet("from") || c.IsSet("to") || c.Bool("dry-run") {
		return cmdutil.Usagef("--abandon cannot be combined with --from, --to or --dry-run; select the backend that remains with --backend")
	}
	store, err := openBackend(env, c)
	if err != nil {
		return err
	}
	defer store.Close() //nolint:errcheck // every write has been acknowledged
	s, err := env.NewScheduler(store)
	if err != nil {
		return err
	}
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	m, err := admin.New(s).Migration(ctx)
	if err != nil {
		return err
	}
	takesBack := m != nil && (m.Role == admintype.MigrationSource || m.Reverses)
	if takesBack {
		output.Warnings(env.Stderr, m.Peer+" keeps its copies of the jobs, and its pods run them whenever it is reachable and has space; "+
			"stop those pods permanently, or use --from and --to instead of --abandon, which can also move back from a full backend")
	}
	if m != nil && !c.Bool("yes") {
		question := "Let this backend continue with only the jobs that it has now?"
		if takesBack {
			question = fmt.Sprintf("Take back the jobs that moved to %s? Tasks and runs that were waiting when they moved run again, and all jobs run twice if that backend still has pods.", m.Peer)
		}
		if err := env.Confirm(c.Context, question, "add --yes"); err != nil {
			return err
		}
	}
	var result abandoned
	if result.TakenBack, err = transfer.Abandon(env.WithActor(c.Context, c), store); err != nil {
		return err
	}
	warnOfHolds(env, c, store)
	if takesBack {
		warnOfTokens(env, c, store, m.Started)
	}
	return env.Print(c, &result, func(w io.Writer) {
		if fmt.Fprintln(w, "The backend works on its own."); result.TakenBack > 0 {
			fmt.Fprintf(w, "It took back %s.\n", output.Plural(result.TakenBack, "job"))
		}
	})
}
