package doctorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/health"
)

// New returns the "doctor" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "doctor",
		Usage: "diagnose problems with the backend, pods and jobs, and suggest fixes",
		Description: `Lists the problems of the backend, the pods, the jobs and the tasks, each with its severity and a
remedy. The dashboard, the metrics and notifications report the same problems, which
docs/operations/monitoring.md describes. The command also measures this machine's connection to the
backend. It changes nothing.

With more than 10,000 jobs, the command checks only the jobs that are likely to have a problem, and
takes the counts from a background census. The output then says how old the counts are. Use --all
to check every job.

The exit code is 0 if nothing severe was found, 1 if there is a severe problem, and 3 if the backend
is unreachable.

  belfry doctor
  belfry doctor --backend redis://localhost:6379/0 --output json
  belfry doctor --backend etcd`,
		Flags: cmdutil.WithGlobalFlags(
			&cli.BoolFlag{Name: "all", Usage: "check every job, even if there are more than 10,000; --wait then limits each read"},
		),
		Action: env.Action(runDoctor),
	}
}

// A diagnosis is the output of "belfry doctor".
type diagnosis struct {
	Backend   string    `json:"backend"` // URL with secrets redacted
	Epoch     string    `json:"epoch"`   // empty until the store has had its first pod or write
	Server    string    `json:"server,omitempty"`
	Time      time.Time `json:"time,omitzero"` // current time on the backend's clock
	RoundTrip string    `json:"round_trip,omitempty"`
	Clock     string    `json:"clock,omitempty"` // description of this machine's clock skew
	Pods      int       `json:"pods"`
	Jobs      int       `json:"jobs"`
	Findings  []finding `json:"findings"`

	FailedTasks int `json:"failed_tasks,omitempty"` // at most health.MaxFailedTasks

	Incomplete *incomplete `json:"incomplete,omitempty"` // nil if every job was checked

	all        bool   // --all
	progressed func() // called for each job that --all reads

	probe health.Probe
}

func (d *diagnosis) hasSevere() bool {
	return slices.ContainsFunc(d.Findings, func(f finding) bool { return f.Severity == health.Severe })
}

func runDoctor(env *cmdutil.Env, c *cli.Context) error {
	if _, err := cmdutil.OutputFormat(c); err != nil {
		return err
	}
	url, err := env.BackendURL(c)
	if err != nil {
		return err
	}
	if cmdutil.IsMemory(url) {
		return cmdutil.Usagef("--backend: the memory backend is private to one process, so this command cannot check it; use another backend")
	}
	ctx, cancel := cmdutil.WaitContext(c)
	defer cancel()
	d := &diagnosis{Backend: backend.Redact(url), Findings: []finding{}, all: c.Bool("all")}
	end := func(err error) error { return err }
	if d.all {
		ctx, d.progressed, end = cmdutil.IdleTimeout(c.Context, c.Duration(cmdutil.FlagWait))
	}
	switch err := end(runChecks(ctx, env, url, d)); {
	case errors.Is(err, core.ErrRefused), errors.Is(err, core.ErrEpoch): // no further checks are possible
		p := health.Outage(err)
		p.Cause = err.Error()
		d.report([]health.Problem{p})
	case err != nil:
		return err
	}
	slices.SortStableFunc(d.Findings, func(a, b finding) int {
		return cmp.Compare(b.Severity, a.Severity) // "severe" before "notice"
	})
	return env.PrintCheck(c, d, d.table, d.hasSevere())
}

func (d *diagnosis) table(w io.Writer) {
	output.Row(w, "backend", d.Backend)
	if d.RoundTrip != "" {
		output.Row(w, "epoch", d.Epoch)
		output.Row(w, "round trip", d.RoundTrip)
		output.Row(w, "clock", d.Clock)
		output.Row(w, "pods", d.Pods)
		output.Row(w, "jobs", d.Jobs)
	}
	fmt.Fprintln(w)
	for _, f := range d.Findings {
		fmt.Fprintf(w, "%s: %s: %s\n", f.Severity, output.Cell(f.About), output.Cell(f.Problem))
		if f.Remedy != "" {
			fmt.Fprintf(w, "  do: %s\n", output.Cell(f.Remedy))
		}
	}
	if !d.hasSevere() {
		fmt.Fprintln(w, "nothing severe was found")
	}
}

// runChecks runs all checks and records their findings in d.
func runChecks(ctx context.Context, env *cmdutil.Env, url string, d *diagnosis) error {
	s, done, err := env.ConnectURL(ctx, url)
	if err != nil {
		return err
	}
	defer done()
	if err := d.measure(ctx, s); err != nil {
		return err
	}
	cluster, err := d.survey(ctx, s)
	if err != nil {
		return err
	}
	connection := cluster.ApplyProbe(d.probe)
	d.Time, d.Pods = cluster.Now, len(cluster.Pods)

	check := d.checkSurvey
	if d.all && cluster.Survey.Census != nil {
		check = d.checkEveryJob
	}
	problems, err := check(ctx, s, cluster)
	d.FailedTasks = cluster.FailedTasks
	d.report(append(problems, connection...))
	return err
}

// survey reads the store's report, a survey and the credentials.
func (d *diagnosis) survey(ctx context.Context, s client.Client) (_ *health.Cluster, err error) {
	var store health.StoreReport
	if store.Rollback, err = s.StoreRollback(ctx); err != nil {
		return nil, err
	}
	if store.Findings, err = s.CheckStore(ctx); err != nil {
		return nil, err
	}
	if err := d.useClusterTime(ctx, s); err != nil {
		return nil, err
	}
	survey, err := s.Survey(ctx, admin.SurveyQuery{})
	if err != nil {
		d.report(store.Problems()) // they may explain a refusal
		return nil, err
	}

	cluster := health.NewCluster(survey)
	cluster.Now = d.Time // the time to which the probe's skew refers
	cluster.ReadAt = survey.Now
	cluster.Store = store
	cluster.Text = errorReader(ctx, s)
	return cluster, readCredentials(ctx, s, cluster)
}
