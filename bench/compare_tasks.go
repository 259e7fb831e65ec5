package bench

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// A task is one run of a comparison.
type task struct {
	part     figure.Part
	system   Entrant
	workload Workload
	repeat   int

	searchTime time.Duration // see End.Time
}

const (
	// runOverhead is the approximate time that a run needs to start, store jobs, settle and stop.
	runOverhead = 2500 * time.Millisecond

	// ceilingWindow is the longest measurement window of a throughput trial. It is short because a
	// search runs many trials.
	ceilingWindow = 2 * time.Second

	// ceilingWarmup is the shortest warm-up of a throughput trial.
	ceilingWarmup = 5 * time.Second

	// ceilingTrials is the typical number of trials in a search that starts from a good estimate.
	ceilingTrials = 6

	// afterFault is how long measurement continues after a fault. It exceeds the session TTL, so
	// that a killed pod's session expires within the window.
	afterFault = 13 * time.Second
)

// tasks returns all runs, with the most important experiments first. Repeats are interleaved across
// the systems under test, so that changing load on the machine affects all systems equally.
func (c *Comparison) tasks() []task {
	others := max(c.Others, 1)
	var all []task
	if c.Daily {
		w := c.Workload
		w.Daily = true
		w.Spread = false
		w.Idle = 0
		all = c.repeated(figure.Daily, max(c.Repeats, 1), w)
	}
	all = append(all, c.repeated(figure.Base, c.Repeats, c.arriving(c.Workload, c.arrivals())...)...)
	if c.Tasks != 0 {
		all = append(all, c.taskLoadRuns(TaskLoad{Name: mixedLoad, Tasks: c.Tasks}, cmp.Or(c.TaskRepeats, others))...)
	}
	for _, load := range c.TaskLoads {
		all = append(all, c.taskLoadRuns(load, others)...)
	}
	if c.Limits > 0 {
		all = append(all, c.repeated(figure.Limit, others, c.Workload)...)
	}
	var ceilings []Workload
	if c.Ceiling {
		w := c.Workload
		w.Window, w.Warmup = max(min(w.Window, ceilingWindow), w.Every), max(w.Warmup, ceilingWarmup)
		ceilings = c.arriving(w, c.ceilingArrivals())
		all = append(all, c.repeated(figure.Ceiling, others, ceilings[0])...)
		ceilings = ceilings[1:]
	}
	fault := c.Workload
	fault.Spread = true
	if c.TakeOver {
		fault.Window = max(fault.Window, faultAfter+afterFault)
		all = append(all, c.repeated(figure.TakeOver, others, fault)...)
	}
	if c.Stall > 0 {
		fault.Window = max(c.Workload.Window, faultAfter+c.Stall+afterFault/2)
		all = append(all, c.repeated(figure.Stall, others, fault)...)
	}
	for _, s := range c.sweeps() {
		all = append(all, c.repeated(s.part, others, s.points...)...)
	}
	return append(all, c.repeated(figure.Ceiling, others, ceilings...)...)
}

// taskLoadRuns is like repeated for a named task workload, whose default size depends on the backend.
func (c *Comparison) taskLoadRuns(load TaskLoad, repeats int) []task {
	w := c.Workload
	w.TaskLoad = load.Name
	w.Handler = 0
	w.Payload = 0
	spec := w.taskLoad()
	if load.Name == mixedLoad {
		w.TaskLoad, w.Spread = "", true
		w.Tasks = cmp.Or(load.Tasks, spec.tasks)
		return c.repeated(figure.Tasks, repeats, w)
	}
	w.TaskTimeout = c.TaskTimeout
	w.Pods = cmp.Or(c.TaskPods, w.Pods)
	if d := spec.dispatch; spec.isDispatch() {
		w.Pods, w.Concurrency = d.pods, d.workers
		w.Warmup, w.Window = d.warmup, cmp.Or(d.window, w.Window)
	}
	var all []task
	for n := range repeats {
		for _, e := range c.Entrants {
			w.Tasks = cmp.Or(load.Tasks, spec.tasks)
			if isEtcd(e.Address) {
				w.Tasks = cmp.Or(load.Tasks, spec.etcdTasks, spec.tasks)
			}
			if spec.runsOn(e) {
				all = append(all, task{part: figure.Tasks, system: e, workload: w, repeat: n + 1})
			}
		}
	}
	return all
}

func (c *Comparison) arrivals() []Arrival {
	if len(c.Arrivals) == 0 {
		return []Arrival{Boundary, Evenly}
	}
	return c.Arrivals
}

func (c *Comparison) ceilingArrivals() []Arrival {
	if len(c.CeilingArrivals) == 0 {
		return c.arrivals()
	}
	return c.CeilingArrivals
}

func (c *Comparison) sweepArrivals() []Arrival {
	if len(c.SweepArrivals) == 0 {
		return c.arrivals()[:1]
	}
	return c.SweepArrivals
}

// repeated returns tasks that run each workload the given number of times on every system that
// supports it.
func (c *Comparison) repeated(part figure.Part, repeats int, points ...Workload) []task {
	var all []task
	for _, w := range points {
		for n := range repeats {
			for _, e := range c.Entrants {
				if e.supports(part, w.Pods) {
					all = append(all, task{part: part, system: e, workload: w, repeat: n + 1})
				}
			}
		}
	}
	return all
}

// supports reports whether the system can run the given part with that many pods.
func (e Entrant) supports(part figure.Part, pods int) bool {
	if e.Program != "" {
		return part == figure.Base || part == figure.Ceiling || part == figure.Tasks
	}
	switch part {
	case figure.Daily:
		return e.Build == "" && e.fits(pods) // an earlier build would store other jobs
	case figure.TakeOver:
		return !e.inProcess() && pods > 1
	case figure.Stall:
		return e.canFreeze()
	case figure.Base, figure.Rate, figure.Jobs, figure.Pods, figure.Handler, figure.Payload, figure.Ceiling, figure.Limit, figure.Tasks:
	}
	return e.fits(pods)
}

// expectedDuration estimates how long one run takes.
func (c *Comparison) expectedDuration(part figure.Part, w Workload) time.Duration {
	run := runOverhead + w.Warmup + w.Window + w.Handler + 2*w.Idle + time.Duration(w.Jobs)*time.Second/putRate
	switch part {
	case figure.Limit:
		return time.Duration(1+len(loadShapes()))*c.Limits + runOverhead/2
	case figure.Ceiling:
		return ceilingTrials * run
	case figure.Tasks:
		spec := w.taskLoad()
		if w.TaskLoad != "" && !spec.sustained && spec.dispatch.window == 0 {
			run -= w.Window
			run += time.Duration(w.Tasks) * meanGap(w.Pods*w.Concurrency, spec.dispatch.taskLength)
		}
		return run + cmp.Or(spec.retention, time.Duration(w.Tasks)*taskTime)
	case figure.Daily:
		return run + time.Duration(w.storedJobs())*time.Second/dailyPutRate
	case figure.Base, figure.Rate, figure.Jobs, figure.Pods, figure.Handler, figure.Payload, figure.TakeOver, figure.Stall:
	}
	return run
}

// arriving returns one copy of w for each arrival pattern.
func (*Comparison) arriving(w Workload, arrivals []Arrival) []Workload {
	var all []Workload
	for _, a := range arrivals {
		w.Spread = a == Evenly
		all = append(all, w)
	}
	return all
}

// A sweep is a series of workloads that differ in one parameter.
type sweep struct {
	part   figure.Part
	points []Workload
}

func (c *Comparison) sweeps() []sweep {
	return []sweep{
		{figure.Rate, vary(c, c.Rates, func(w *Workload, rate float64) { w.Jobs = max(int(rate*w.Every.Seconds()+0.5), 1) })},
		{figure.Jobs, c.jobsSweep()},
		{figure.Pods, vary(c, c.Pods, func(w *Workload, n int) { w.Pods = n })},
		{figure.Handler, vary(c, c.Handlers, func(w *Workload, d time.Duration) { w.Handler = d })},
		{figure.Payload, vary(c, c.Payloads, func(w *Workload, n int) { w.Payload = n })},
	}
}

// vary returns a workload for each value and arrival pattern, in ascending order of value. It omits
// workloads that equal the base workload.
func vary[V cmp.Ordered](c *Comparison, values []V, set func(*Workload, V)) []Workload {
	var points []Workload
	for _, v := range slices.Compact(slices.Sorted(slices.Values(values))) {
		w := c.Workload
		set(&w, v)
		for _, p := range c.arriving(w, c.sweepArrivals()) {
			if !slices.Contains(c.arriving(c.Workload, c.arrivals()), p) {
				points = append(points, p)
			}
		}
	}
	return points
}

// jobsSweep returns workloads with different job counts and the same trigger rate. The interval
// grows with the number of jobs.
func (c *Comparison) jobsSweep() []Workload {
	var points []Workload
	for _, jobs := range slices.Compact(slices.Sorted(slices.Values(c.Jobs))) {
		w := c.Workload
		every := time.Duration(float64(jobs) / w.Rate() * float64(time.Second))
		w.Jobs, w.Every, w.Spread, w.Idle = jobs, max(every.Round(time.Millisecond), minInterval), true, c.Idle
		points = append(points, w)
	}
	return points
}
