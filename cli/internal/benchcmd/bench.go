package benchcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
)

// New returns the "bench" command.
func New(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "bench",
		Usage: "benchmark a backend: start latency, resource use, and missed or duplicate runs",
		Description: `Starts pods as separate processes and stores the jobs. The jobs fire during --warmup and are then
measured during --for. The jobs are stored in a separate namespace and deleted at the end. With the
memory backend, all pods share one process. The jobs are claimed ahead of their fire times; for the
default claim of daily jobs, see belfry bench compare --daily.

The results come from records that the handlers write. The exit code is 1 if a trigger was missed or
executed twice.

--find-ceiling repeats the benchmark with an increasing number of jobs. It reports the highest rate
at which no trigger is missed or duplicated and 99% of the handlers start within 50 ms.

  belfry bench --backend redis --start
  belfry bench --backend redis://localhost:6379/0 --pods 4 --jobs 1000 --every 1s --for 30s --spread
  belfry bench --backend etcd --pods 4 --jobs 1000 --every 1s --for 30s
  belfry bench --backend redis --start --jobs 10000 --every 10s --spread --pages 50
  belfry bench --backend redis --jobs 5000 --find-ceiling --output json`,
		Flags:       benchFlags(),
		Subcommands: []*cli.Command{compareCommand(env), reportCommand(env)},
		Action:      env.Action(runBench),
	}
}

const (
	benchBackend      = "memory" // needs no server, and is the baseline for the other backends
	defaultBenchFor   = 30 * time.Second
	defaultCeilingFor = 10 * time.Second
)

func benchFlags() []cli.Flag {
	return []cli.Flag{
		&cli.IntFlag{Name: "pods", Value: 4, Usage: "`NUMBER` of pods (range: 1 to 64)"},
		&cli.IntFlag{Name: "jobs", Value: 1000, Usage: "`NUMBER` of jobs (range: 1 to 1000000); with --find-ceiling, this is the initial number of jobs"},
		&cli.DurationFlag{Name: "every", Value: time.Second, Usage: "`DURATION` between the fire times of each job"},
		&cli.BoolFlag{Name: "spread", Usage: "spread the fire times evenly over the --every interval, instead of firing all jobs at the same instant"},
		&cli.DurationFlag{Name: "for", Usage: "`DURATION` of the measurement; the default is 30s, or 10s if --find-ceiling is set"},
		&cli.DurationFlag{Name: "warmup", Value: 3 * time.Second, Usage: "`DURATION` of the warm-up period, in which jobs run but are not measured"},
		&cli.DurationFlag{Name: "idle", Usage: "`DURATION` of an extra measurement that shows the resource use of pods while no job is due"},
		&cli.DurationFlag{Name: "handler-time", Usage: "`DURATION` of each handler call; default 0"},
		&cli.StringFlag{Name: "payload", Usage: "`SIZE` of each job's payload, such as 200 or 4KiB; by default there is no payload"},
		&cli.IntFlag{Name: "concurrency", Value: 256, Usage: "maximum `NUMBER` of handlers that each pod runs concurrently"},
		&cli.IntFlag{Name: "pages", Usage: "`NUMBER` of dashboard pages to keep open (range: 1 to 256). The benchmark runs twice, with and without the open pages, to measure the dashboard's overhead"},
		&cli.BoolFlag{Name: "find-ceiling", Usage: "search for the maximum throughput"},
		&cli.StringFlag{Name: "evidence", Usage: "write the execution log to `DIR`, so that \"belfry analyze\" can check it"},
		&cli.StringFlag{Name: cmdutil.FlagBackend, Value: benchBackend, Usage: "`URL` of the backend; the special value \"raft:3\" makes the pods form their own three-member Raft cluster"},
		&cli.BoolFlag{Name: "start", Usage: "start a local Redis or etcd server for the benchmark. Choose the server by setting --backend to \"redis\", \"redis-aof\", \"redis-always\", \"etcd\" or \"etcd:3\""},
		&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 10 * time.Second, Usage: "maximum `DURATION` to wait for the backend"},
		cmdutil.OutputFlag(),
	}
}

// A benchPlan holds the parsed flags of "belfry bench".
type benchPlan struct {
	workload bench.Workload
	config   bench.Config
	ceiling  bool
	format   string
}

func runBench(env *cmdutil.Env, c *cli.Context) error {
	plan, err := newBenchPlan(env, c)
	if err != nil {
		return err
	}
	if plan.ceiling {
		return findMaxThroughput(env, c, plan)
	}
	var report interface {
		WriteText(out io.Writer) error
		OK() bool
	}
	if c.IsSet("pages") {
		report, err = bench.RunPages(c.Context, plan.config, plan.workload, c.Int("pages"))
	} else {
		report, err = bench.Run(c.Context, plan.config, plan.workload)
	}
	if err != nil {
		return err
	}
	if plan.format == output.FormatTable {
		err = report.WriteText(env.Stdout)
	} else {
		err = env.Print(c, report, nil)
	}
	if err == nil && !report.OK() {
		err = cmdutil.ErrReported
	}
	return err
}

// findMaxThroughput searches for the maximum throughput and prints each trial as it finishes.
func findMaxThroughput(env *cmdutil.Env, c *cli.Context, plan *benchPlan) error {
	onTrial := func(bench.Trial) {}
	if plan.format == output.FormatTable {
		fmt.Fprint(env.Stdout, bench.TrialHeader)
		onTrial = func(t bench.Trial) { fmt.Fprint(env.Stdout, t.Line()) }
	}
	report, err := bench.Ceiling(c.Context, plan.config, plan.workload, onTrial)
	switch {
	case err != nil:
		return err
	case plan.format == output.FormatTable:
		fmt.Fprintln(env.Stdout, report.Summary())
	default:
		err = env.Print(c, report, nil)
	}
	if err == nil && report.Jobs == 0 {
		err = cmdutil.ErrReported
	}
	return err
}

func newBenchPlan(env *cmdutil.Env, c *cli.Context) (*benchPlan, error) {
	format, err := cmdutil.OutputFormat(c)
	if err != nil {
		return nil, err
	}
	payload, err := parsePayload(c.String("payload"))
	if err != nil {
		return nil, err
	}
	length := c.Duration("for")
	switch {
	case c.IsSet("for"):
	case c.Bool("find-ceiling"):
		length = defaultCeilingFor
	default:
		length = defaultBenchFor
	}
	address := c.String(cmdutil.FlagBackend)
	if c.Bool("start") {
		entrant, err := bench.ParseEntrant(address, true)
		if err != nil {
			return nil, err
		}
		address = entrant.Address
	}
	if c.Bool("find-ceiling") && c.IsSet("evidence") {
		return nil, cmdutil.Usagef("--evidence cannot be combined with --find-ceiling, which runs many benchmarks; remove one of the two flags")
	}
	if c.IsSet("pages") && (c.Bool("find-ceiling") || c.IsSet("evidence")) {
		return nil, cmdutil.Usagef("--pages cannot be combined with --find-ceiling or --evidence; run a separate benchmark for --pages")
	}
	plan := &benchPlan{
		format: format, ceiling: c.Bool("find-ceiling"),
		workload: bench.Workload{
			Pods: c.Int("pods"), Jobs: c.Int("jobs"), Every: c.Duration("every"), Spread: c.Bool("spread"), Window: length,
			Warmup: c.Duration("warmup"), Idle: c.Duration("idle"), Handler: c.Duration("handler-time"), Payload: payload,
			Concurrency: c.Int("concurrency"),
		},
		config: bench.Config{
			Address: address, Programs: benchPrograms(env), Open: env.OpenStore, Command: hostProcess(env, hostCommandName), Wait: c.Duration(cmdutil.FlagWait), Evidence: c.String("evidence"),
		},
	}
	if output.IsTerminal(env.Stderr) {
		plan.config.Progress = func(format string, args ...any) { fmt.Fprintf(env.Stderr, format+"\n", args...) }
	}
	return plan, plan.workload.Validate()
}
