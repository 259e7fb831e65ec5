package benchcmd

import (
	"cmp"
	"errors"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
)

func compareCommand(env *cmdutil.Env) *cli.Command {
	return &cli.Command{
		Name:  "compare",
		Usage: "run the same workload on several backends and compare the results",
		Description: `Runs the same jobs on each backend in turn, --repeat times, and reports the median and range of each
result. By default it measures two arrival patterns: all jobs due at the same instant, and fire
times spread evenly. These jobs are claimed ahead of their fire times. --daily adds jobs with the
default claim for a job that fires at most once a minute.

--start starts redis-server and etcd. The redis-aof and redis-always variants write to disk, and
etcd:3 has three members. raft:3 needs no server, because the first three pods are its voters.

The first values of --rate, --pods, --handler-time and --payload define the base workload. If one of
these flags has several values, each value is measured while the other flags keep their first
values. --jobs measures each listed number of jobs at a constant rate of runs, and also measures
resource use while no job is due.

--tasks also measures one-off tasks: the throughput of scheduling them for later, the throughput of
running them now, and the delay from submit to start at the first --rate.

--peers adds other Go schedulers to the comparison, using a program built from bench/peers.
--against adds another build of belfry, which shows the effect of an upgrade or a code change.

The exit code is 1 if a benchmark failed, or if belfry executed a trigger twice or lost a task.
Benchmarks that were skipped because of --within do not count as failures.

  belfry bench compare
  belfry bench compare --start --backends redis-always,etcd:3,raft:3 --daily --tasks 20000 --brief
  belfry bench compare --start --backends redis,redis-aof,raft:3 --rate 1000,4000,16000 --dir bin/bench
  belfry bench compare --start --find-ceiling --take-over --stall 2s --jobs 1000,100000 --dir bin/bench
  belfry bench compare --start --backends redis --tasks 50000 --repeat 0 --limits 0s`,
		Flags:  compareFlags(),
		Action: env.Action(runCompare),
	}
}

func compareFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "backends", Usage: "comma-separated `LIST` of backends to compare; by default, all available backends are compared. Each entry is \"memory\", \"raft:1\", \"raft:3\" or a URL. To name a URL in the report, write \"NAME=URL\". The entries \"redis\", \"redis-aof\", \"redis-always\", \"etcd\" and \"etcd:3\" are also valid if --start is set"},
		&cli.StringFlag{Name: "peers", Usage: "comma-separated `LIST` of other schedulers to measure, such as \"gocron,asynq,river,go-quartz\". Their Redis has no persistence, unless an entry names \"redis-aof\" or \"redis-always\", as in \"asynq@redis-always\". The belfry-peers program must be in PATH, or BELFRY_PEERS must be set to its path"},
		&cli.StringFlag{Name: "against", Usage: "compare this build of belfry with another build; `PROGRAM` is the path of the other binary"},
		&cli.BoolFlag{Name: "start", Usage: "start local Redis and etcd servers for the comparison. If the server binaries are not in PATH, set BELFRY_REDIS_SERVER and BELFRY_ETCD to their locations"},
		&cli.StringFlag{Name: "arrival", Value: "both", Usage: "`PATTERN` of the fire times: \"boundary\" (all jobs fire at the same instant), \"spread\" (fire times are evenly spaced) or \"both\""},
		&cli.StringFlag{Name: "rate", Value: "1000", Usage: "comma-separated `LIST` of load levels to measure, in scheduled runs per second"},
		&cli.DurationFlag{Name: "every", Value: time.Second, Usage: "`DURATION` between the fire times of each job"},
		&cli.StringFlag{Name: "pods", Value: "4", Usage: "comma-separated `LIST` of pod counts"},
		&cli.StringFlag{Name: "handler-time", Value: "0s", Usage: "comma-separated `LIST` of handler durations"},
		&cli.StringFlag{Name: "payload", Value: "0", Usage: "comma-separated `LIST` of payload sizes, such as 0,1KiB"},
		&cli.StringFlag{Name: "jobs", Usage: "comma-separated `LIST` of job counts to measure, each up to 1000000"},
		&cli.DurationFlag{Name: "idle", Value: 3 * time.Second, Usage: "`DURATION` of the measurement that shows the resource use of pods while no job is due; applies only if --jobs is set"},
		&cli.IntFlag{Name: "concurrency", Value: 256, Usage: "maximum `NUMBER` of handlers that each pod runs concurrently"},
		&cli.DurationFlag{Name: "for", Value: 5 * time.Second, Usage: "`DURATION` of each measurement"},
		&cli.DurationFlag{Name: "warmup", Value: 2 * time.Second, Usage: "`DURATION` of the warm-up period, in which jobs run but are not measured"},
		&cli.IntFlag{Name: "repeat", Value: 3, Usage: "`NUMBER` of times to run the main benchmark on each backend; 0 is allowed if --tasks or --task-workloads is set"},
		&cli.StringFlag{Name: "sweep-arrival", Usage: "`PATTERN` of the fire times in a parameter sweep: \"boundary\", \"spread\" or \"both\". A sweep measures each value of a flag that lists several values. The default is the first pattern of the main benchmark (see --arrival)"},
		&cli.IntFlag{Name: "sweep-repeat", Value: 1, Usage: "`NUMBER` of times to measure each value when a flag lists several values, as in \"--rate 1000,4000\". Also sets the number of runs for --task-workloads, and for --tasks unless --task-repeat is set"},
		&cli.BoolFlag{Name: "daily", Usage: "also measure bursts of daily jobs with default options, which are claimed at their fire time. All other jobs of the benchmark are claimed ahead"},
		&cli.IntFlag{Name: "tasks", Usage: "also benchmark one-off tasks, using this `NUMBER` of tasks for each throughput measurement (up to 1000000)"},
		&cli.IntFlag{Name: "task-repeat", Usage: "`NUMBER` of times to run the benchmark of --tasks on each system. The default is the value of --sweep-repeat"},
		&cli.StringFlag{Name: "task-workloads", Usage: "comma-separated `LIST` of task workloads to run on Redis, etcd and Raft: \"mixed\" (see --tasks), \"submit\", \"drain\", \"enqueue\", \"batch\", \"size\", \"expiry\", \"overload\", \"wait-small\", \"wait-usual\", \"busy-plain\", \"busy-tenants\", \"busy-limit\", \"busy-ordered\", \"group-reads\" (Redis only), \"network\", \"cost-4\", \"cost-40\" or \"cost-120\". The last eleven set their own pods, concurrency and duration. To set the number of tasks, write \"NAME=NUMBER\""},
		&cli.IntFlag{Name: "task-pods", Usage: "`NUMBER` of pods for the --task-workloads \"submit\", \"drain\", \"enqueue\", \"batch\", \"size\", \"expiry\" and \"overload\". The default is the first value of --pods"},
		&cli.DurationFlag{Name: "task-timeout", Value: 3 * time.Minute, Usage: "maximum `DURATION` for which each of --task-workloads submits tasks or waits for them to run. A workload that reaches this limit reports partial results"},
		&cli.BoolFlag{Name: "find-ceiling", Usage: "search for the maximum throughput of each backend"},
		&cli.StringFlag{Name: "ceiling-arrival", Usage: "`PATTERN` of the fire times for --find-ceiling: \"boundary\", \"spread\" or \"both\". The default is the value of --arrival"},
		&cli.DurationFlag{Name: "limits", Value: time.Second, Usage: "`DURATION` of each storage benchmark. These benchmarks measure the backend alone, without pods. Use \"0s\" to skip them"},
		&cli.BoolFlag{Name: "take-over", Usage: "kill one pod on each backend and measure the failover time"},
		&cli.DurationFlag{Name: "stall", Usage: "simulate an outage by freezing the backend for `DURATION`. The benchmark can freeze only a Raft leader or a server that it started itself"},
		&cli.DurationFlag{Name: "within", Usage: "maximum `DURATION` of the whole comparison. The backends are measured first, and then the memory backend, other schedulers and repeats. Measurements that would exceed this limit are skipped. By default there is no limit"},
		&cli.StringSliceFlag{Name: "with", Usage: "`FILE` of saved benchmark results to add to the report; may be repeated"},
		briefFlag(),
		dirFlag(),
		&cli.DurationFlag{Name: cmdutil.FlagWait, Value: 20 * time.Second, Usage: "maximum `DURATION` to wait for each backend"},
		cmdutil.OutputFlag(),
	}
}

func runCompare(env *cmdutil.Env, c *cli.Context) error {
	format, err := cmdutil.OutputFormat(c)
	if err != nil {
		return err
	}
	comparison, err := newComparison(env, c)
	if err != nil {
		return err
	}
	others, err := readFigures(env, c.StringSlice("with"))
	if err != nil {
		return err
	}
	file, err := comparison.Run(c.Context)
	if file == nil || len(file.Figures) == 0 {
		return err
	}
	// Print the partial results even if the comparison was interrupted.
	err = errors.Join(err, showFigures(env, c, format, append([]*figure.File{file}, others...)))
	if err == nil && !allRunsValid(file) {
		err = cmdutil.ErrReported
	}
	return err
}

// allRunsValid reports whether every benchmark produced a result and belfry executed no trigger
// twice and lost no task. Missed triggers are allowed, because some benchmarks kill a pod on
// purpose. Duplicates and losses by another scheduler are a result, not a failure.
func allRunsValid(file *figure.File) bool {
	for _, f := range file.Figures {
		twice := f.Measures[figure.Duplicates] > 0 || f.Measures[figure.Unexpected] > 0
		lost := f.Part == figure.Tasks && f.Measures[figure.Missing] > 0
		if f.Failed != "" || (twice || lost) && f.Subject.Name == figure.Belfry {
			return false
		}
	}
	return true
}

// newComparison builds a comparison from the flags.
func newComparison(env *cmdutil.Env, c *cli.Context) (*bench.Comparison, error) {
	l := listParser{c: c}
	rates := l.list("rate", "a number", func(s string) (float64, error) { return strconv.ParseFloat(s, 64) })
	pods := l.list("pods", "a whole number", strconv.Atoi)
	handlers := l.list("handler-time", "a duration such as 10ms", time.ParseDuration)
	payloads := l.list("payload", "a size such as 200 or 4KiB", parsePayload)
	jobs := l.list("jobs", "a whole number", strconv.Atoi)
	for name, n := range map[string]int{"rate": len(rates), "pods": len(pods), "handler-time": len(handlers), "payload": len(payloads)} {
		if n == 0 && l.err == nil {
			l.err = cmdutil.Usagef("--%s is empty; give a value, or omit the flag to use the default", name)
		}
	}
	if l.err != nil {
		return nil, l.err
	}
	// A comparison kills pods on purpose, so --quiet suppresses the warnings of the remaining pods.
	out := &bench.Comparison{
		Config:  bench.Config{Open: env.OpenStore, Command: hostProcess(env, hostCommandName, "--quiet"), Wait: c.Duration(cmdutil.FlagWait), Programs: benchPrograms(env)},
		Version: env.Version, Arrivals: arrivalsOf(c.String("arrival")), SweepArrivals: arrivalsOf(c.String("sweep-arrival")),
		Repeats: c.Int("repeat"), Others: c.Int("sweep-repeat"), CeilingArrivals: arrivalsOf(c.String("ceiling-arrival")),
		Workload: bench.Workload{
			Pods: pods[0], Jobs: int(math.Round(rates[0] * c.Duration("every").Seconds())), Every: c.Duration("every"), Handler: handlers[0], Payload: payloads[0],
			Warmup: c.Duration("warmup"), Window: c.Duration("for"), Concurrency: c.Int("concurrency"),
		},
		Rates: sweepValues(rates), Pods: sweepValues(pods), Handlers: sweepValues(handlers), Payloads: sweepValues(payloads), Jobs: jobs, Idle: c.Duration("idle"),
		Tasks: c.Int("tasks"), TaskRepeats: c.Int("task-repeat"), Limits: c.Duration("limits"), Ceiling: c.Bool("find-ceiling"), TakeOver: c.Bool("take-over"), Stall: c.Duration("stall"),
		Daily: c.Bool("daily"), TaskPods: c.Int("task-pods"), TaskTimeout: c.Duration("task-timeout"),
		Budget: c.Duration("within"), Told: func(x bench.Progress) { printProgress(env, x) },
	}
	if c.Bool("brief") {
		out.Told = briefProgress(env)
	}
	for _, text := range cmdutil.ParseList(c.String("task-workloads")) {
		load, err := bench.ParseTaskLoad(text)
		if err != nil {
			return nil, err
		}
		out.TaskLoads = append(out.TaskLoads, load)
	}
	var err error
	if out.Entrants, err = systemsUnderTest(env, c); err != nil {
		return nil, err
	}
	if err := out.Validate(); err != nil {
		return nil, err
	}
	return out, nil
}

// arrivalsOf parses an arrival pattern flag. It returns nil, which selects the default, for "".
func arrivalsOf(text string) []bench.Arrival {
	switch text {
	case "":
		return nil
	case "both":
		return []bench.Arrival{bench.Boundary, bench.Evenly}
	}
	return []bench.Arrival{bench.Arrival(text)}
}

// sweepValues returns values, or nil if there are too few for a sweep.
func sweepValues[V any](values []V) []V {
	if len(values) < 2 {
		return nil
	}
	return values
}

// systemsUnderTest returns the systems selected by --backends, --against and --peers. Without
// --backends it uses the backends that are available on this machine.
func systemsUnderTest(env *cmdutil.Env, c *cli.Context) ([]bench.Entrant, error) {
	start := c.Bool("start")
	names := cmdutil.ParseList(c.String("backends"))
	if len(names) == 0 {
		names = availableBackends(env, start)
	}
	var all []bench.Entrant
	for _, name := range names {
		e, err := bench.ParseEntrant(name, start)
		if err != nil {
			return nil, err
		}
		if env.Backends[e.Scheme()] == nil {
			return nil, cmdutil.Usagef("--backends: the entry %q has the unknown URL scheme %s://; use one of these schemes: %s", e.Name, e.Scheme(), strings.Join(env.Backends.Schemes(), ", "))
		}
		all = append(all, e)
	}
	all, err := withOtherBuild(all, c.String("against"))
	if err != nil {
		return nil, err
	}
	peers, err := peerSystems(env, cmdutil.ParseList(c.String("peers")))
	return append(all, peers...), err
}

// withOtherBuild inserts before each backend a copy that runs the pods of another belfry binary. It
// returns backends unchanged if other is empty.
func withOtherBuild(backends []bench.Entrant, other string) ([]bench.Entrant, error) {
	if other == "" {
		return backends, nil
	}
	path, err := exec.LookPath(other)
	if err != nil {
		return nil, cmdutil.Usagef("--against: %w; give the path of a belfry binary", err)
	}
	all := make([]bench.Entrant, 0, 2*len(backends))
	for _, e := range backends {
		old := e
		old.Name, old.Build = e.Name+", "+filepath.Base(path), path
		all = append(all, old, e)
	}
	return all, nil
}

// peersProgram is the name of the program that runs the other schedulers.
const peersProgram = "belfry-peers"

// peerSystems returns the other schedulers that --peers selects.
func peerSystems(env *cmdutil.Env, names []string) ([]bench.Entrant, error) {
	if len(names) == 0 {
		return nil, nil
	}
	for _, name := range names {
		if _, server, ok := strings.Cut(name, "@"); ok && !slices.Contains(bench.PeerServers(), server) {
			return nil, cmdutil.Usagef("--peers: %q names an unknown server; use one of %s", name, strings.Join(bench.PeerServers(), ", "))
		}
	}
	path, err := exec.LookPath(cmp.Or(benchPrograms(env)[peersProgram], peersProgram))
	if err != nil {
		return nil, cmdutil.Usagef("--peers: %w; to build the belfry-peers program, run \"go build -C bench/peers -o %s .\"", err, peersProgram)
	}
	var all []bench.Entrant
	for _, name := range names {
		all = append(all, bench.Entrant{Name: name, Program: path})
	}
	return all, nil
}

// availableBackends returns the backends that need no server. If start is true, it adds the
// backends whose servers are installed.
func availableBackends(env *cmdutil.Env, start bool) []string {
	available := func(scheme, program string) bool {
		_, err := exec.LookPath(cmp.Or(benchPrograms(env)[program], program))
		return start && err == nil && env.Backends[scheme] != nil
	}
	all := []string{"memory"}
	if available("redis", "redis-server") {
		all = append(all, "redis", "redis-aof")
	}
	if available("etcd", "etcd") {
		all = append(all, "etcd", "etcd:3")
	}
	if env.Backends["raft"] != nil {
		all = append(all, "raft:1", "raft:3")
	}
	return all
}

// benchPrograms returns the program paths that are set by environment variables, keyed by program
// name.
func benchPrograms(env *cmdutil.Env) map[string]string {
	programs := map[string]string{}
	for program, name := range map[string]string{"redis-server": "BELFRY_REDIS_SERVER", "etcd": "BELFRY_ETCD", peersProgram: "BELFRY_PEERS"} {
		if path, ok := env.LookupEnv(name); ok && path != "" {
			programs[program] = path
		}
	}
	return programs
}
