package bench

import (
	"fmt"

	"github.com/belfry-io/belfry/bench/figure"
)

// minJobsForMemory is the number of jobs above which their memory in the pods can be distinguished
// from normal fluctuation.
const minJobsForMemory = 10_000

func (r *Report) result() Result {
	result := Result{Measures: r.Measures(), Facts: r.Store.Facts, Notes: r.Notes}
	if x := r.Fault; x != nil {
		back := figure.TakeOverMS
		if x.FrozenMS > 0 {
			back = figure.RecoveryMS
		}
		result.Measures[back], result.Measures[figure.GapMS] = x.BackMS, x.GapMS
		result.Notes = append(result.Notes, x.What)
	}
	return result
}

// result returns the maximum throughput with the measures of the largest trial that passed.
func (c *CeilingReport) result() Result {
	result := Result{Measures: figure.Measures{}}
	failed := Trial{Jobs: MaxJobs + 1}
	for _, trial := range c.Trials {
		switch {
		case trial.Passed && trial.Jobs == c.Jobs:
			result = trial.Report.result()
		case !trial.Passed && trial.Jobs > c.Jobs && trial.Jobs < failed.Jobs:
			failed = trial
		}
	}
	result.Measures[figure.CeilingRate] = c.PerSecond
	if failed.Jobs <= MaxJobs {
		result.Notes = append(result.Notes, fmt.Sprintf("%.0f triggers per second were not sustained: %s", failed.PerSecond, failed.Reason))
	}
	if c.Limited {
		result.Notes = append(result.Notes, "the search ended before any trial failed, so the maximum throughput is higher than shown")
	}
	return result
}

// Measures returns the report's results as a [figure.Measures] map.
func (r *Report) Measures() figure.Measures {
	t, l := &r.Triggers, &r.Lateness
	m := figure.Measures{
		figure.Expected: float64(t.Expected), figure.Executions: float64(t.Executions), figure.Duplicates: float64(t.Duplicates),
		figure.Missing: float64(t.Missing), figure.Unexpected: float64(t.Unexpected), figure.Early: float64(t.Early), figure.PerSecond: t.PerSecond,
	}
	if r.Peer == "" { // other schedulers have no fencing tokens and register their jobs at startup
		m[figure.Disorder], m[figure.PutPerSecond] = float64(t.Disorder), r.PutRate
	}
	if t.Executions > 0 {
		// A handler that started early counts as having zero lateness.
		for name, v := range map[figure.Measure]float64{figure.LateP50: l.P50, figure.LateP90: l.P90, figure.LateP99: l.P99, figure.LateMax: l.Max} {
			m[name] = max(v, 0)
		}
	}
	if c := r.MissingByCause; c != nil {
		c.addTo(m)
	} else if r.Peer == "" && t.Missing == 0 { // zeros count in the median of repeated runs
		new(MissingByCause).addTo(m)
	}
	r.Cost.addTo(m)
	r.addShares(m)
	r.addIdle(m)
	return m
}

// setIfKnown sets a measure unless v is nil.
func setIfKnown(m figure.Measures, name figure.Measure, v *float64) {
	if v != nil {
		m[name] = *v
	}
}

func (c *Cost) addTo(m figure.Measures) {
	setIfKnown(m, figure.PodsCPU, c.PodsCPUSecondsPer1000)
	setIfKnown(m, figure.StoreCPU, c.StoreCPUSecondsPer1000)
	setIfKnown(m, figure.Conflicts, c.Conflicts)
	if c.PodMemory > 0 {
		m[figure.PodMemory] = float64(c.PodMemory)
	}
	setIfKnown(m, figure.OthersCPU, c.busy(c.OthersCPUSeconds))
	if executions := m[figure.Executions]; executions > 0 && c.PodCalls.Ops > 0 {
		m[figure.Changes] = float64(c.PodCalls.Ops) / executions
	}
	if s := c.Server; s != nil {
		setIfKnown(m, figure.StoreOps, s.CommandsPerTrigger)
		setIfKnown(m, figure.BytesIn, s.BytesInPerTrigger)
		setIfKnown(m, figure.BytesOut, s.BytesOutPerTrigger)
	}
}

// addShares adds the execution counts of the least busy and the busiest pod, as percentages of an
// equal share.
func (r *Report) addShares(m figure.Measures) {
	if len(r.Pods) == 0 || r.Triggers.Executions == 0 {
		return
	}
	least, most := r.Pods[0].Executions, r.Pods[0].Executions
	for _, p := range r.Pods {
		least, most = min(least, p.Executions), max(most, p.Executions)
	}
	fair := float64(r.Triggers.Executions) / float64(len(r.Pods)) / 100
	m[figure.LeastShare], m[figure.MostShare] = float64(least)/fair, float64(most)/fair
}

func (r *Report) addIdle(m figure.Measures) {
	if i := r.Idle; i != nil {
		setIfKnown(m, figure.IdlePodsCPU, i.busy(i.PodsCPUSeconds))
		setIfKnown(m, figure.IdleStoreCPU, i.busy(i.StoreCPUSeconds))
		if n := i.PodCalls.requests(); n > 0 { // store calls are not counted for other schedulers
			m[figure.IdleCalls] = float64(n) / i.Seconds
		}
		if s := i.Server; s != nil {
			if n := s.indexReads(); n > 0 { // only Redis reports index reads
				m[figure.IdleReads] = float64(n) / i.Seconds
			}
			m[figure.IdleStoreOps] = float64(s.Commands) / i.Seconds
			m[figure.IdleBytes] = float64(s.BytesIn+s.BytesOut) / i.Seconds
		}
	}
	if w := r.Memory; w != nil {
		m[figure.PodsMemoryAll] = float64(w.Pods)
		setIfKnown(m, figure.StoreMemory, w.StorePerJob)
		if r.Workload.Jobs >= minJobsForMemory {
			setIfKnown(m, figure.PodsMemory, w.PodsPerJob)
		}
	}
}
