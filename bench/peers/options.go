package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/bench"
)

// errShown means that the help text was printed and the program should exit.
var errShown = errors.New("help was shown")

// options holds the parsed command line.
type options struct {
	peers    []peer
	workload bench.Workload // uses the first job count and the first arrival pattern
	jobs     []int          // job counts; more than one adds a sweep
	spread   []bool         // arrival patterns to run
	ceiling  bool
	end      bench.End // stopping conditions of the throughput search
	repeat   int
	json     bool
	evidence string // directory for execution logs; empty means none are kept
	list     bool
}

func parse(args []string, help io.Writer) (*options, error) {
	o := &options{}
	f := flag.NewFlagSet("peers", flag.ContinueOnError)
	f.SetOutput(help)
	names := f.String("peer", "", "comma-separated schedulers to run; default all (see -list). NAME@redis-always or NAME@redis-aof gives Redis persistence")
	f.IntVar(&o.workload.Pods, "pods", 4, "number of pods, each in its own process")
	jobs := f.String("jobs", "1000", "number of jobs, or a comma-separated list to sweep; with -find-ceiling, the number to start from")
	f.DurationVar(&o.workload.Every, "every", time.Second, "interval between a job's fire times")
	arrival := f.String("arrival", "boundary", "distribution of fire times over -every: boundary, spread (if the scheduler supports it) or both")
	f.DurationVar(&o.workload.Window, "for", 10*time.Second, "length of the measurement window")
	f.DurationVar(&o.workload.Warmup, "warmup", 3*time.Second, "how long jobs fire before measurement starts")
	f.DurationVar(&o.workload.Handler, "handler-time", 0, "how long each handler runs")
	f.IntVar(&o.workload.Concurrency, "concurrency", 256, "maximum concurrent handlers per pod, if the scheduler has such a limit")
	f.IntVar(&o.workload.Tasks, "tasks", 0, "benchmark one-off tasks instead of jobs, with this many tasks for each throughput; the steady rate is -jobs per -every")
	f.StringVar(&o.workload.TaskLoad, "task-workload", "", "with -tasks, run this named workload: submit, drain, enqueue, batch, size, wait-small, wait-usual, busy-plain, cost-4, cost-40 or cost-120")
	f.DurationVar(&o.workload.TaskTimeout, "task-timeout", 3*time.Minute, "with -task-workload, the time limit for submitting tasks and for running them")
	f.BoolVar(&o.ceiling, "find-ceiling", false, "find the maximum throughput with p99 lateness under 50 ms and no missing or duplicate executions")
	f.Float64Var(&o.end.Within, "within", 0.05, "with -find-ceiling, the precision of the search as a fraction of the rate")
	f.IntVar(&o.end.Trials, "trials", 0, "with -find-ceiling, stop after this many trials if one has passed; default no limit")
	f.IntVar(&o.repeat, "repeat", 1, "number of runs per scheduler")
	output := f.String("output", "text", "output format: text or json")
	f.StringVar(&o.evidence, "evidence", "", "directory for execution logs, with one subdirectory per run")
	f.BoolVar(&o.list, "list", false, "list the available schedulers and exit")
	if err := f.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return nil, errShown
		}
		return nil, fmt.Errorf("cannot read the command line: %w", err)
	}
	if f.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q; select schedulers with the -peer flag", f.Arg(0))
	}
	o.json = *output == "json"
	if err := o.points(*jobs, *arrival); err != nil {
		return nil, err
	}
	err := o.check(*names, *output)
	return o, err
}

// points parses the options that can have several values: job counts and arrival patterns.
func (o *options) points(jobs, arrival string) error {
	for text := range strings.SplitSeq(jobs, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return fmt.Errorf("jobs: %q is not a number", text)
		}
		o.jobs = append(o.jobs, n)
	}
	switch arrival {
	case "boundary":
		o.spread = []bool{false}
	case "spread":
		o.spread = []bool{true}
	case "both":
		o.spread = []bool{false, true}
	default:
		return fmt.Errorf(`arrival: %q is not known; use "boundary", "spread" or "both"`, arrival)
	}
	o.workload.Jobs, o.workload.Spread = o.jobs[0], o.spread[0]
	return nil
}

func (o *options) check(names, output string) error {
	if output != "text" && output != "json" {
		return fmt.Errorf("output: %q is not known; use \"text\" or \"json\"", output)
	}
	if o.repeat < 1 {
		return fmt.Errorf("repeat: %d is out of range; use 1 or more", o.repeat)
	}
	for _, n := range o.jobs {
		w := o.workload
		w.Jobs = n
		if err := w.Validate(); err != nil {
			return err
		}
	}
	if o.workload.Tasks > 0 && (o.ceiling || o.evidence != "" || len(o.jobs) > 1) {
		return errors.New("tasks: cannot be combined with -find-ceiling, -evidence or several values of -jobs; run a separate benchmark")
	}
	var err error
	o.peers, err = choose(names)
	return err
}

// choose returns the peers in a comma-separated list of NAME or NAME@SERVER, or all peers if the list
// is empty.
func choose(names string) ([]peer, error) {
	all := peers()
	if names == "" {
		return all, nil
	}
	var chosen []peer
	for entry := range strings.SplitSeq(names, ",") {
		name, server, hasServer := strings.Cut(strings.TrimSpace(entry), "@")
		i := slices.IndexFunc(all, func(p peer) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("peer: %q is not known; use %s", name, strings.Join(peerNames(), ", "))
		}
		p := all[i]
		if hasServer && (p.store != redis || !slices.Contains(bench.PeerServers(), server)) {
			return nil, fmt.Errorf("peer: %s cannot run on %q; use redis, redis-aof or redis-always, and only for a scheduler on Redis", name, server)
		}
		p.server = server
		chosen = append(chosen, p)
	}
	return chosen, nil
}

func peerNames() []string {
	var names []string
	for _, p := range peers() {
		names = append(names, p.name)
	}
	return names
}

func writeList(out io.Writer) error {
	for _, p := range peers() {
		if _, err := fmt.Fprintf(out, "%-16s %-9s %s\n", p.name, p.store, p.about); err != nil {
			return fmt.Errorf("write the list: %w", err)
		}
	}
	return nil
}
