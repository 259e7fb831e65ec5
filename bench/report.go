package bench

import (
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// A Report is the result of a run. The JSON field names include the units.
type Report struct {
	Run      string          `json:"run"`
	Peer     string          `json:"peer,omitempty"` // name of the scheduler, if it is not belfry
	Started  time.Time       `json:"started"`        // start of the measurement window
	Workload figure.Workload `json:"workload"`
	Machine  figure.Machine  `json:"machine"`
	Store    StoreInfo       `json:"store"`

	Triggers Triggers `json:"triggers"`
	Lateness Lateness `json:"lateness"`
	Pods     []Share  `json:"pods"`
	Cost     Cost     `json:"cost"`

	Fault  *FaultReport `json:"-"`                // set only by RunFault
	Memory *Memory      `json:"memory,omitempty"` // set if Workload.Idle is not zero
	Idle   *Cost        `json:"idle,omitempty"`   // resource use while no job is due
	Counts *core.Counts `json:"counts,omitempty"` // the scheduler's own outcome totals for the whole run; set only if triggers are missing
	Notes  []string     `json:"notes,omitempty"`  // other problems during the run

	// MissingByCause counts the triggers that did not run, grouped by cause. It is nil if all
	// triggers ran, or if the pods do not report causes.
	MissingByCause *MissingByCause `json:"missing_by_cause,omitempty"`

	PutSeconds float64 `json:"put_seconds"`            // duration of the most recent write of all jobs
	PutRate    float64 `json:"jobs_stored_per_second"` // rate at which the jobs were first created
	LagMS      float64 `json:"lag_ms"`                 // longest delay in taking a measurement; a high value means that the machine was overloaded
}

// StoreInfo describes the store's address, version, settings and clock.
type StoreInfo struct {
	Address      string        `json:"address"` // secrets are redacted
	Facts        []figure.Fact `json:"facts,omitempty"`
	ClockAheadMS float64       `json:"clock_ahead_ms"`  // how far the store's clock is ahead of the pods' clock
	ClockWithin  float64       `json:"clock_within_ms"` // uncertainty of ClockAheadMS in either direction
	Corrected    bool          `json:"corrected"`       // whether lateness was corrected for the clock offset
}

// Triggers holds the expected and actual numbers of executions in the measurement window.
type Triggers struct {
	Expected   int     `json:"expected"`
	Executions int     `json:"executions"`
	Duplicates int     `json:"duplicates"` // executions of a trigger beyond the first
	Missing    int     `json:"missing"`    // not started by the end of the window plus the handler time and about a second
	Unexpected int     `json:"unexpected"` // executions for a time that is not in the job's schedule
	Disorder   int     `json:"disorder"`   // triggers whose fencing token is not greater than that of the job's previous trigger
	Early      int     `json:"early"`      // executions that began before their fire time
	PerSecond  float64 `json:"per_second"` // executions per second
}

// Lateness holds percentiles of the time from fire time to handler start, in milliseconds.
type Lateness struct {
	P50 float64 `json:"p50_ms"`
	P90 float64 `json:"p90_ms"`
	P99 float64 `json:"p99_ms"`
	Max float64 `json:"max_ms"`
}

// A Share holds the number and percentage of executions that ran on one pod.
type Share struct {
	Pod        string  `json:"pod"`
	Executions int     `json:"executions"`
	Percent    float64 `json:"percent"`

	CPUSeconds *float64 `json:"cpu_seconds,omitempty"` // CPU time of the pod's process; nil if pods share a process
}

// Cost is the resource use of the pods and the store during the measurement window. Values that
// could not be measured are omitted. Per-trigger values are omitted if no trigger ran.
type Cost struct {
	Seconds float64 `json:"seconds"` // length of the window

	PodsCPUSeconds         *float64 `json:"pods_cpu_seconds,omitempty"`
	PodsCPUSecondsPer1000  *float64 `json:"pods_cpu_seconds_per_1000_triggers,omitempty"`
	StoreCPUSeconds        *float64 `json:"store_cpu_seconds,omitempty"`
	StoreCPUSecondsPer1000 *float64 `json:"store_cpu_seconds_per_1000_triggers,omitempty"`

	OthersCPUSeconds *float64 `json:"others_cpu_seconds,omitempty"` // CPU time of other programs on the pods' machine

	PodMemory int64 `json:"pod_memory_bytes,omitempty"` // private memory of the largest pod at the end of the window

	PodCalls  calls    `json:"pod_calls"` // store calls by the pods; a batch counts as one call
	Conflicts *float64 `json:"conflicts_percent_of_ops,omitempty"`

	Server *ServerCost `json:"server,omitempty"`
}

// ServerCost holds the counters reported by the store's server.
type ServerCost struct {
	Commands           int64            `json:"commands"` // includes commands run by scripts
	Scripts            int64            `json:"scripts"`
	ByCommand          map[string]int64 `json:"by_command"`
	BytesIn            int64            `json:"bytes_in"`
	BytesOut           int64            `json:"bytes_out"`
	CommandsPerTrigger *float64         `json:"commands_per_trigger,omitempty"`
	ScriptsPerTrigger  *float64         `json:"scripts_per_trigger,omitempty"`
	BytesInPerTrigger  *float64         `json:"bytes_in_per_trigger,omitempty"`
	BytesOutPerTrigger *float64         `json:"bytes_out_per_trigger,omitempty"`
}

// indexReads returns the number of range queries on sorted sets, which the Redis backend uses as
// indexes.
func (s *ServerCost) indexReads() (n int64) {
	for name, calls := range s.ByCommand {
		if strings.HasPrefix(name, "zrange") || name == "zcount" {
			n += calls
		}
	}
	return n
}

// OK reports whether the run was correct: every trigger ran exactly once, no execution was
// unexpected, and the fencing tokens were in order.
func (r *Report) OK() bool {
	t := &r.Triggers
	return t.Executions > 0 && t.Duplicates == 0 && t.Missing == 0 && t.Unexpected == 0 && t.Disorder == 0
}

// compose builds the report from the tally and the run's measurements.
func (r *run) compose(t *tally, facts []figure.Fact) *Report {
	rep := &Report{
		Run: r.name, Started: r.window.From.UTC(), Workload: r.w.Info(), Machine: r.machine(),
		Store: StoreInfo{
			Address: backend.Redact(r.Address), Facts: facts, ClockAheadMS: millis(r.offset.by), ClockWithin: millis(r.offset.within),
			Corrected: r.offset.correction() != 0,
		},
		Triggers: t.Triggers,
		Lateness: Lateness{
			P50: millis(percentile.Of(t.late, 50)), P90: millis(percentile.Of(t.late, 90)), P99: millis(percentile.Of(t.late, 99)), Max: millis(percentile.Of(t.late, 100)),
		},
		Cost: r.window.cost(t.Executions), PutSeconds: r.took.Seconds(), PutRate: r.stored, Memory: r.memory(), Fault: r.faultReport(t), Notes: r.problems,
	}
	rep.Triggers.PerSecond = float64(t.Executions) / r.window.length().Seconds()
	if r.Peer != nil {
		rep.Peer = r.Peer.Name
	}
	rep.Cost.OthersCPUSeconds = r.othersCPU(&r.window)
	if r.idle != nil {
		idle := r.idle.cost(0)
		rep.Idle = &idle
	}
	for n, x := range t.perPod {
		share := Share{Pod: podName(n), Executions: x, Percent: ratio(100*int64(x), int64(t.Executions))}
		if len(r.window.hosts) == len(t.perPod) && r.window.hosts[n].Known {
			share.CPUSeconds = &r.window.hosts[n].CPU
		}
		rep.Pods = append(rep.Pods, share)
	}
	for _, h := range r.window.hosts {
		rep.LagMS = max(rep.LagMS, h.Lag*1000)
	}
	if rep.LagMS > millis(busyLag) {
		rep.Notes = append(rep.Notes, fmt.Sprintf("a measurement was taken %s late; the machine was overloaded, so these results are unreliable", ms(rep.LagMS)))
	}
	return rep
}

// Info converts w to a [figure.Workload].
func (w *Workload) Info() figure.Workload {
	if w.TaskLoad != "" {
		spec := w.taskLoad()
		info := figure.Workload{Pods: w.Pods, Concurrency: w.Concurrency, HandlerSeconds: max(spec.handler, spec.dispatch.taskLength).Seconds(), Tasks: w.Tasks, TaskLoad: w.TaskLoad}
		if spec.sustained || spec.dispatch.window > 0 {
			info.WarmupSeconds, info.WindowSeconds = w.Warmup.Seconds(), w.Window.Seconds()
		}
		return info
	}
	return figure.Workload{
		Pods: w.Pods, Jobs: w.Jobs, EverySeconds: w.Every.Seconds(), Spread: w.Spread, Daily: w.Daily, Concurrency: w.Concurrency,
		HandlerSeconds: w.Handler.Seconds(), PayloadBytes: w.Payload, WarmupSeconds: w.Warmup.Seconds(),
		WindowSeconds: w.Window.Seconds(), IdleSeconds: w.Idle.Seconds(), Tasks: w.Tasks,
	}
}

// cost returns the resource use of a window in which the given number of triggers ran.
func (m *measured) cost(triggers int) Cost {
	c := Cost{Seconds: m.length().Seconds(), PodMemory: m.memory}
	cpu, known := 0.0, len(m.hosts) > 0
	for _, h := range m.hosts {
		cpu += h.CPU
		known = known && h.Known
		c.PodCalls = c.PodCalls.plus(h.Store)
	}
	if known {
		c.PodsCPUSeconds, c.PodsCPUSecondsPer1000 = &cpu, divide(cpu*1000, triggers)
	}
	c.Conflicts = divide(float64(c.PodCalls.Conflicts)*100, int(c.PodCalls.Ops))
	if s := m.server; s != nil {
		c.StoreCPUSeconds, c.StoreCPUSecondsPer1000 = &s.CPU, divide(s.CPU*1000, triggers)
		if s.Commands == nil {
			return c
		}
		c.Server = &ServerCost{
			Commands: s.commands(), Scripts: s.Scripts, ByCommand: s.Commands, BytesIn: s.BytesIn, BytesOut: s.BytesOut,
			CommandsPerTrigger: divide(float64(s.commands()), triggers), ScriptsPerTrigger: divide(float64(s.Scripts), triggers),
			BytesInPerTrigger: divide(float64(s.BytesIn), triggers), BytesOutPerTrigger: divide(float64(s.BytesOut), triggers),
		}
	}
	return c
}

// divide returns v/n, or nil if n is zero.
func divide(v float64, n int) *float64 {
	if n == 0 {
		return nil
	}
	return new(v / float64(n))
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func (r *run) machine() figure.Machine {
	m := ThisMachine()
	m.GOGC, m.Processes = r.ready[0].GOGC, len(r.ready)
	return m
}
