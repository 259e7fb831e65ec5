package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// A Comparison is a benchmark of several systems under test. Each system runs the same base
// workload and variations of that workload. The Config, Entrants, Workload and Repeats fields are
// required. The other fields are optional.
type Comparison struct {
	Config   Config // Config.Address is ignored; each system under test has its own
	Version  string // belfry version to record in the figures
	Entrants []Entrant
	Workload Workload // base workload; Arrivals and Idle below replace its Spread and Idle
	Arrivals []Arrival
	Repeats  int // runs of the base workload, 1 to 100, or 0 if Tasks or TaskLoads is set; each round covers all systems before the next starts

	// The following fields configure sweeps. A sweep varies one parameter of the base workload and
	// runs the workload for each listed value. A value that the base workload already uses is not
	// run a second time.
	SweepArrivals []Arrival       // arrival patterns for the sweeps; the default is the first of Arrivals
	Rates         []float64       // triggers per second; a system that misses triggers skips the higher rates
	Jobs          []int           // job counts, run evenly spread at the base rate and also measured while idle
	Pods          []int           // pod counts
	Handlers      []time.Duration // handler durations
	Payloads      []int           // payload sizes in bytes
	Idle          time.Duration   // duration of the idle measurement in the Jobs sweep

	Daily    bool          // also run the base workload as daily jobs (see [Workload.Daily]), except on peers and other builds
	Tasks    int           // one-off tasks in each throughput phase of [RunTasks]; 0 disables that benchmark
	Limits   time.Duration // duration of each load in the store-only benchmark; 0 disables it
	Ceiling  bool          // search for the maximum throughput, for each of CeilingArrivals
	TakeOver bool          // measure recovery after a pod is killed
	Stall    time.Duration // how long to freeze the store's process; 0 disables this fault
	Others   int           // repeats of every run except the base workload; 0 means 1

	CeilingArrivals []Arrival // arrival patterns for the searches; the default is Arrivals

	TaskRepeats int           // repeats of the benchmark that Tasks enables; 0 means Others
	TaskLoads   []TaskLoad    // named task workloads
	TaskPods    int           // pods of the TaskLoads that have no number of their own, except "mixed"; 0 means Workload.Pods
	TaskTimeout time.Duration // see [Workload.TaskTimeout]; required with TaskLoads

	// Budget is the total time limit, or 0 for none. Under a limit, every experiment first runs once
	// on each backend except memory, and the throughput searches of those backends are shortened to
	// fit. The other systems and the repeats follow. Runs that do not fit are skipped.
	Budget time.Duration
	Told   func(Progress)
}

// An Arrival is a pattern of fire times. Either all jobs fire at the same instant, or their fire
// times are spread evenly.
type Arrival string

// The arrival patterns.
const (
	Boundary Arrival = "boundary" // all jobs fire at the same instant
	Evenly   Arrival = "spread"   // fire times are spread evenly over the interval
)

// Progress describes a run that is about to start or has just finished.
type Progress struct {
	Done, Total int           // numbers of runs
	Left        time.Duration // estimated time remaining
	Part        figure.Part
	Entrant     string
	Workload    figure.Workload
	Repeat      int
	Figure      *figure.Figure // result of the run; nil if the run is about to start
}

// maxRepeats guards against a mistyped repeat count.
const maxRepeats = 100

// Validate checks the comparison. It returns one [*core.FieldError] per problem, joined into a
// single error.
func (c *Comparison) Validate() error {
	var errs fieldErrors
	errs.refuse(len(c.Entrants) == 0, "backends", "the list is empty", "specify at least one backend")
	errs.refuse(c.Repeats < 0 || c.Repeats == 0 && c.Tasks == 0 && len(c.TaskLoads) == 0 || c.Repeats > maxRepeats, "repeat", fmt.Sprintf("%d is out of range", c.Repeats), fmt.Sprintf("use 1 to %d, or 0 together with tasks or task workloads", maxRepeats))
	errs.within("sweep-repeat", cmp.Or(c.Others, 1), 1, maxRepeats)
	errs.within("task-repeat", cmp.Or(c.TaskRepeats, 1), 1, maxRepeats)
	errs.within("task-pods", cmp.Or(c.TaskPods, 1), 1, MaxPods)
	for _, a := range slices.Concat(c.Arrivals, c.SweepArrivals, c.CeilingArrivals) {
		errs.refuse(a != Boundary && a != Evenly, "arrival", fmt.Sprintf("%q is not an arrival pattern", a), "use boundary, spread or both")
	}
	processes := c.Workload.Pods
	hasMixed := c.Tasks != 0 || slices.ContainsFunc(c.TaskLoads, func(l TaskLoad) bool { return l.Name == mixedLoad })
	if c.Repeats == 0 && !hasMixed {
		processes = MaxPods // any other task workload starts extra processes for Raft members
	}
	for i, e := range c.Entrants {
		again := slices.ContainsFunc(c.Entrants[:i], func(x Entrant) bool { return x.Name == e.Name })
		errs.refuse(again, "backends", e.Name+" is listed twice", "give them different names, as in NAME=URL")
		errs.refuse(!e.fits(processes), "backends", fmt.Sprintf("%d pods are too few for %s", c.Workload.Pods, e.Name), "use more pods, or fewer members")
	}
	errs.refuse(len(c.TaskLoads) > 0 && len(c.tasks()) == 0, "task-workloads", "no selected system supports these workloads", `add Redis, etcd or "raft:3" to the backends`)
	for _, t := range c.tasks() {
		if err := t.workload.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", t.part, err))
		}
	}
	return errors.Join(errs...)
}

// Run performs the comparison. If ctx is cancelled, Run returns an error along with the results
// measured so far. If a single benchmark run fails, Run records the failure in
// [figure.Figure.Failed] instead of returning an error.
func (c *Comparison) Run(ctx context.Context) (*figure.File, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	diskSync, err := measureDiskSync()
	if err != nil {
		return nil, err
	}
	v := newComparisonRun(c)
	v.file.Machine.DiskSyncMS = millis(diskSync)
	err = v.all(ctx, v.run)
	return v.file, err
}
