package democmd

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/analyzecmd"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/execlog"
	"github.com/belfry-io/belfry/cli/internal/httpserver"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/evidence"
)

// New returns the "demo" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "demo",
		Usage: "run four pods and five jobs for 30 seconds, then verify the runs",
		Description: `All pods run in this process. By default they form a temporary Raft cluster, so no server is needed.
With another --backend, the demo deletes its jobs when it ends. Each handler records its run, and
the final report compares these records with the expected fire times.

The demo prints the URL of a dashboard, where you can watch the jobs and add your own. The pods keep
running while the dashboard is open.

On a terminal, a live view shows each pod's runs, the Raft leader and the start latency. Otherwise
the demo prints one line per run. Press Ctrl-C to stop it.

  belfry demo
  belfry demo --pods 8 --jobs 20 --every 1s --for 10s
  belfry demo --backend redis --evidence /tmp/evidence`,
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "pods", Value: 4, Usage: "`NUMBER` of pods (range: 1 to 64)"},
			&cli.IntFlag{Name: "jobs", Value: 5, Usage: "`NUMBER` of jobs (range: 1 to 10000)"},
			&cli.DurationFlag{Name: "every", Value: 5 * time.Second, Usage: "`DURATION` between the fire times of each job"},
			&cli.DurationFlag{Name: "for", Value: 30 * time.Second, Usage: "`DURATION` of the period in which the demo's jobs fire"},
			&cli.StringFlag{Name: "evidence", Usage: "keep the log of all runs in `DIR`; defaults to a temporary directory"},
			&cli.StringFlag{Name: cmdutil.FlagBackend, Value: demoBackend, Usage: "`URL` of the backend"},
			&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 10 * time.Second, Usage: "maximum `DURATION` to wait for the backend"},
			&cli.StringFlag{Name: httpserver.FlagHTTP, Value: ":0", Usage: "`ADDRESS` on which to serve the dashboard; \":0\" picks a free loopback port, and an empty value disables the dashboard"},
			cmdutil.OutputFlag(),
		},
		Action: env.Action(runDemo),
	}
}

// demoBackend is the default backend of the demo. It needs no server, because the demo's pods form
// the cluster. The demo ignores BELFRY_BACKEND so that it never writes to a production store by
// accident.
const demoBackend = cmdutil.BareRaft

func runDemo(env *cmdutil.Env, c *cli.Context) error {
	plan, err := demoPlanOf(c)
	if err != nil {
		return err
	}
	if plan.dir == "" {
		if plan.dir, err = os.MkdirTemp("", "belfry-demo-"); err != nil {
			return fmt.Errorf("cannot create a directory for the execution log: %w", err)
		}
		plan.temporary = true
	}
	if plan.lines {
		if plan.web, err = httpserver.Listen(env, c); err != nil {
			return err
		}
	}
	err = runPods(c.Context, env, plan)
	if err == nil {
		err = printReport(env, c, plan)
	}
	switch {
	case !plan.temporary:
	case errors.Is(err, cmdutil.ErrReported):
		fmt.Fprintf(env.Stderr, "belfry: demo: the execution log is in %s\n", plan.dir)
	default:
		err = errors.Join(err, os.RemoveAll(plan.dir))
	}
	return err
}

func printReport(env *cmdutil.Env, c *cli.Context, plan *demoPlan) error {
	found, err := evidence.Read(plan.dir)
	if err != nil {
		return err
	}
	// The pods have stopped, so every fire time that was due must have been executed.
	report := evidence.Check(found, time.Now(), &evidence.Options{Settle: 1})
	return analyzecmd.PrintReports(env, c, report, report)
}

// A demoPlan holds the parsed flags of "belfry demo".
type demoPlan struct {
	url, dir      string
	temporary     bool
	lines         bool   // whether to print progress while the demo runs
	queue         string // unique to this demo, so that other pods on the backend do not claim its jobs
	pods, jobs    int
	every, length time.Duration
	web           *httpserver.Server // serves the dashboard; nil if it is disabled
	wait          time.Duration
}

func demoPlanOf(c *cli.Context) (*demoPlan, error) {
	format, err := cmdutil.OutputFormat(c)
	if err != nil {
		return nil, err
	}
	plan := &demoPlan{
		url: c.String(cmdutil.FlagBackend), dir: c.String("evidence"), lines: format == output.FormatTable, wait: c.Duration(cmdutil.FlagWait),
		queue: "demo-" + execlog.RunID(time.Now()), pods: c.Int("pods"), jobs: c.Int("jobs"), every: c.Duration("every"), length: c.Duration("for"),
	}
	switch {
	case plan.pods < 1 || plan.pods > 64:
		return nil, cmdutil.Usagef("--pods: %d is out of range; use 1 to 64", plan.pods)
	case plan.jobs < 1 || plan.jobs > 10000:
		return nil, cmdutil.Usagef("--jobs: %d is out of range; use 1 to 10000", plan.jobs)
	case plan.length < plan.every || plan.every <= 0:
		return nil, cmdutil.Usagef("--for: %v is shorter than the jobs' interval of %v, so the jobs might never fire; increase --for", plan.length, plan.every)
	}
	return plan, nil
}

// embedded reports whether the demo's pods form their own Raft cluster.
func (plan *demoPlan) embedded() bool { return plan.url == cmdutil.BareRaft }

// title returns a one-line summary of the demo's settings.
func (plan *demoPlan) title() string {
	return fmt.Sprintf("%s, %s every %v for %v, %s", output.Plural(plan.pods, "pod"), output.Plural(plan.jobs, "job"), plan.every, plan.length, backend.Redact(plan.url))
}
