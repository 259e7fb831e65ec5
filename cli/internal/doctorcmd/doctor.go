package doctorcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// New returns the "doctor" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "doctor",
		Usage: "diagnose problems with the backend, pods and jobs, and suggest fixes",
		Description: `Checks the following, without changing any job:

- The backend: latency, clock, settings, and whether it was rolled back or emptied.
- An unfinished upgrade, migration or restore, and holds for maintenance.
- Pods that send no heartbeats, have no free workers, are shutting down or have a wrong clock.
- An archive that accepts no writes, or does not keep its limits.
- Jobs that no pod can run, and jobs that are overdue, stuck or failing.
- Jobs that are blocked by an upstream job that they require.
- Tasks that have failed, and due tasks that no pod can run or that are overdue.
- Calendars that have no future dates.
- Tokens and TLS certificates that expire soon.

With more than 10,000 jobs, the command checks only the jobs that are likely to have a problem, and
takes the counts from a background census. The output then says how old the counts are. Use --all
to check every job.

The exit code is 0 if nothing severe was found, 1 if there is a severe problem, and 3 if the backend
is unreachable.

  belfry doctor
  belfry doctor --backend redis://localhost:6379/0 --output json
  belfry doctor --backend etcd`,
		Flags: cmdutil.JoinFlags([]cli.Flag{
			&cli.BoolFlag{Name: "all", Usage: "check every job, even if there are more than 10,000; --wait then limits each read"},
		}, cmdutil.GlobalFlags()),
		Action: env.Action(runDoctor),
	}
}

// Severities of a finding.
const (
	severe = "severe" // jobs are not running, or claims or archived data can be lost
	notice = "notice" // informational
)

// A finding is one problem or notice that "belfry doctor" reports.
type finding struct {
	Severity string `json:"severity"`
	About    string `json:"about"`
	Problem  string `json:"problem"`
	Remedy   string `json:"remedy,omitempty"`

	Jobs []string `json:"jobs,omitempty"` // IDs of all affected jobs; Problem lists only the first few
}

// A diagnosis is the output of "belfry doctor".
type diagnosis struct {
	Backend   string    `json:"backend"` // URL with secrets redacted
	Epoch     string    `json:"epoch,omitempty"`
	Server    string    `json:"server,omitempty"`
	Time      time.Time `json:"time,omitzero"` // current time on the backend's clock
	RoundTrip string    `json:"round_trip,omitempty"`
	Clock     string    `json:"clock,omitempty"` // description of this machine's clock skew
	Pods      int       `json:"pods"`
	Jobs      int       `json:"jobs"`
	Findings  []finding `json:"findings"`

	FailedTasks int `json:"failed_tasks,omitempty"` // at most maxFailedTasks

	Incomplete *incomplete `json:"incomplete,omitempty"` // nil if every job was checked

	all        bool   // --all
	progressed func() // called for each job that --all reads

	podsBlocked bool // the store rejects all claims and heartbeats, so starting a pod would not help
	migrating   bool // some jobs may be in another backend
	empty       bool // the store has neither jobs nor tasks

	tripTime     time.Duration
	skew         time.Duration
	calendarUses map[string]int // number of jobs that use each calendar
}

func (d *diagnosis) add(severity, about, problem, remedy string) {
	d.Findings = append(d.Findings, finding{Severity: severity, About: about, Problem: problem, Remedy: remedy})
}

func (d *diagnosis) addFinding(f core.Finding) {
	severity := notice
	if f.Severe {
		severity = severe
	}
	d.add(severity, f.Setting, f.Problem, f.Remedy)
}

// addJobs adds a finding about a list of jobs.
func (d *diagnosis) addJobs(severity string, jobs *output.NameList, problem, remedy string) {
	d.Findings = append(d.Findings, finding{severity, "jobs", problem, remedy, jobs.IDs})
}

func (d *diagnosis) hasSevere() bool {
	return slices.ContainsFunc(d.Findings, func(f finding) bool { return f.Severity == severe })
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
	case errors.Is(err, core.ErrRefused): // report the rejection as a finding; no further checks are possible
		d.add(severe, "backend", err.Error(), "")
	case err != nil:
		return err
	}
	slices.SortStableFunc(d.Findings, func(a, b finding) int {
		return strings.Compare(b.Severity, a.Severity) // "severe" before "notice"
	})
	if err := env.Print(c, d, d.table); err != nil {
		return err
	}
	if d.hasSevere() {
		return cmdutil.ErrReported
	}
	return nil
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
	if err := d.checkRollback(ctx, s); err != nil {
		return err
	}
	found, err := s.CheckStore(ctx)
	if err != nil {
		return err
	}
	for _, f := range found {
		d.addFinding(f)
		d.podsBlocked = d.podsBlocked || f.Severe && f.Setting == "alarm" // etcd is full or corrupt
	}
	if err := d.useClusterTime(ctx, s); err != nil {
		return err
	}
	if err := d.checkCredentials(ctx, s); err != nil {
		return err
	}
	survey, err := s.Survey(ctx, core.SurveyQuery{})
	if err != nil {
		return err
	}
	if m := survey.Migration; m != nil {
		d.migrating = true
		if d.addFinding(health.Migration(m, survey.Now)); !m.Finished.IsZero() {
			d.Pods = len(survey.Pods)
			return nil
		}
	}
	pods := survey.Pods
	d.checkBackendClock(pods)
	d.checkLatencyAndSkew()
	d.checkPods(pods)
	d.checkProblems(pods)
	d.checkMaintenance(survey.Maintenance, pods)
	d.checkClocks(pods)
	d.checkArchive(pods)
	if err := d.checkJobs(ctx, s, survey); err != nil {
		return err
	}
	if err := d.checkTasks(ctx, s, survey); err != nil {
		return err
	}
	return d.checkCalendars(ctx, s)
}
