package bench

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Workload specifies the load to generate and how long to measure it. Its fields have no
// defaults.
type Workload struct {
	Pods        int  `json:"pods"`        // 1 to 64, or up to the number that TaskLoad defines
	Jobs        int  `json:"jobs"`        // 1 to 1,000,000
	Spread      bool `json:"spread"`      // spread fire times evenly over the interval; otherwise all jobs fire at its start
	Payload     int  `json:"payload"`     // payload bytes per job, 0 to 256 KiB
	Concurrency int  `json:"concurrency"` // maximum concurrent handlers per pod, 1 to 100,000

	// Daily gives each interval its own Jobs, which fire once a day and have default options. Pods claim
	// such jobs at their fire time, whereas they claim all other jobs of the benchmark ahead. Daily
	// requires an interval of whole seconds, and excludes Spread and Idle.
	Daily bool `json:"daily,omitempty"`

	Tasks int `json:"tasks,omitempty"` // one-off tasks in each throughput phase of [RunTasks], up to 1,000,000; 0 for other benchmarks

	// TaskLoad makes [RunTasks] run a named workload (see [TaskLoad]) with up to 10,000,000 Tasks.
	// TaskTimeout is then required, and limits each phase that submits tasks or waits for them.
	TaskLoad    string        `json:"task_load,omitempty"`
	TaskTimeout time.Duration `json:"task_timeout,omitempty"`

	Every   time.Duration `json:"every"`   // interval between a job's fire times; whole milliseconds, at least 10 ms
	Handler time.Duration `json:"handler"` // how long each handler runs; less than Every
	Warmup  time.Duration `json:"warmup"`  // how long jobs fire before the window; 0 to 24 h
	Window  time.Duration `json:"window"`  // measurement time; whole milliseconds, up to 24 h; at least Every, or with Spread long enough for one trigger
	Idle    time.Duration `json:"idle"`    // length of an initial measurement with jobs stored but none due; 0 skips it
}

// Limits of a workload.
const (
	MaxPods     = 64
	MaxJobs     = 1_000_000
	maxPayload  = 256 << 10
	maxSlots    = 100_000
	maxSpan     = 24 * time.Hour
	minInterval = 10 * time.Millisecond
)

// fieldErrors collects the problems that a Validate method finds.
type fieldErrors []error

func (e *fieldErrors) refuse(wrong bool, field, problem, remedy string) { //nolint:revive // wrong is the condition that is checked, not a control flag
	if wrong {
		*e = append(*e, &core.FieldError{Field: field, Problem: problem, Remedy: remedy})
	}
}

func (e *fieldErrors) within(field string, v, low, high int) {
	e.refuse(v < low || v > high, field, fmt.Sprintf("%d is out of range", v), fmt.Sprintf("use %d to %d", low, high))
}

// Validate checks the workload. It returns one [*core.FieldError] per problem, joined into a single
// error.
func (w *Workload) Validate() error {
	var errs fieldErrors
	errs.within("pods", w.Pods, 1, max(MaxPods, w.taskLoad().dispatch.pods))
	errs.within("jobs", w.storedJobs(), 1, MaxJobs)
	errs.refuse(w.Daily && (w.Every%time.Second != 0 || w.Spread || w.Idle > 0 || w.Warmup+w.Window > time.Hour), "daily",
		"daily jobs fire in bursts on whole seconds, for up to an hour", "use an interval of whole seconds and a shorter time, without spread fire times or an idle measurement")
	mixed := w.taskLoad().name == mixedLoad
	if mixed {
		errs.within("tasks", w.Tasks, 0, MaxJobs)
	} else if _, err := taskLoadNamed(w.TaskLoad); err != nil {
		errs = append(errs, err)
	} else {
		errs.within("tasks", w.Tasks, 1, maxLoadTasks)
		errs.refuse(w.TaskTimeout <= 0 || w.TaskTimeout > maxSpan, "task-timeout", fmt.Sprintf("%v is out of range", w.TaskTimeout), fmt.Sprintf("use a positive duration of up to %v", maxSpan))
	}
	errs.refuse(w.Tasks > 0 && mixed && w.Rate()*(w.Warmup+w.Window).Seconds() > MaxJobs, "for",
		fmt.Sprintf("the steady phase of the task benchmark would have more than %d tasks", MaxJobs), "use a lower rate or a shorter time")
	errs.within("payload", w.Payload, 0, maxPayload)
	errs.within("concurrency", w.Concurrency, 1, maxSlots)
	if e, ok := errors.AsType[*core.FieldError](w.every().Err()); ok {
		errs = append(errs, &core.FieldError{Field: "every", Problem: e.Problem, Remedy: e.Remedy})
	}
	errs.refuse(w.Window < w.Every && (!w.Spread || w.Rate()*w.Window.Seconds() < 1), "for",
		fmt.Sprintf("%v is shorter than the interval of %v, so possibly no job would fire", w.Window, w.Every), "measure for longer, or spread a large number of jobs over the interval")
	errs.refuse(w.Window > maxSpan, "for", fmt.Sprintf("%v is out of range", w.Window), fmt.Sprintf("use %v at most", maxSpan))
	errs.refuse(w.Window%time.Millisecond != 0, "for", fmt.Sprintf("%v is not a whole number of milliseconds", w.Window), fmt.Sprintf("use %v", w.Window.Round(time.Millisecond)))
	errs.refuse(w.Warmup < 0 || w.Warmup > maxSpan, "warmup", fmt.Sprintf("%v is out of range", w.Warmup), fmt.Sprintf("use 0s to %v", maxSpan))
	errs.refuse(w.Idle < 0 || w.Idle > maxSpan, "idle", fmt.Sprintf("%v is out of range", w.Idle), fmt.Sprintf("use 0s to %v", maxSpan))
	errs.refuse(w.Handler < 0, "handler-time", fmt.Sprintf("%v is negative", w.Handler), "use 0s or more")
	errs.refuse(w.Handler >= w.Every && w.Every > 0, "handler-time",
		fmt.Sprintf("%v is not shorter than the interval of %v, so fire times would be skipped as overlaps", w.Handler, w.Every), "use a shorter handler time")
	return errors.Join(errs...)
}

// Rate returns the number of triggers per second.
func (w *Workload) Rate() float64 { return float64(w.Jobs) / w.Every.Seconds() }

// Drain returns how long a stopping pod waits for its handlers.
func (w *Workload) Drain() time.Duration { return w.Handler + 5*time.Second }

func (w *Workload) every() core.Schedule { return core.Every(w.Every) }

// schedule returns the schedule of job n in a run whose jobs begin to fire at the given time.
func (w *Workload) schedule(n int, begin time.Time) core.Schedule {
	if w.Daily {
		return w.dailySchedule(n, begin)
	}
	if !w.Spread {
		return w.every()
	}
	ms := w.Every.Milliseconds() * int64(n) / int64(w.Jobs)
	return w.every().From(time.UnixMilli(ms))
}

// handlerName is the name of the handler that all benchmark jobs use.
const handlerName = "bench"

// A span is the half-open time interval [From, To).
type span struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

func (s span) length() time.Duration { return s.To.Sub(s.From) }

// has reports whether the span contains a time given in Unix nanoseconds.
func (s span) has(ns int64) bool { return ns >= s.From.UnixNano() && ns < s.To.UnixNano() }

// jobs returns the jobs of a run. They fire only within bounds.
func (w *Workload) jobs(run string, bounds span) []core.Job {
	var payload core.Payload
	if w.Payload > 0 {
		payload = core.Bytes([]byte(strings.Repeat("x", w.Payload)))
	}
	claim := core.ClaimAhead
	if w.Daily {
		claim = core.ClaimAuto
	}
	jobs := make([]core.Job, w.storedJobs())
	for n := range jobs {
		jobs[n] = core.Job{
			ID: jobID(run, n), Handler: handlerName, Queue: run, Claim: claim, Payload: payload, Schedule: w.schedule(n, bounds.From),
			NotBefore: bounds.From, NotAfter: bounds.To.Add(-time.Millisecond),
		}
	}
	return jobs
}

func jobID(run string, n int) string { return run + "-" + strconv.Itoa(n) }

// jobNumber is the inverse of jobID. For an ID that does not end in a number, it returns a value
// that matches no job.
func jobNumber(id string) uint32 {
	n, err := strconv.ParseUint(id[strings.LastIndexByte(id, '-')+1:], 10, 32)
	if err != nil {
		return math.MaxUint32
	}
	return uint32(n)
}
