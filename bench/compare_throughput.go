package bench

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/base/percentile"
)

// comparisonSearchEnd returns the stopping conditions for throughput searches in a comparison. The
// precision matches the variation between repeated runs. The trial limit bounds the search time on
// a busy machine.
func comparisonSearchEnd() End { return End{Within: 0.15, Trials: 7} }

// initialJobs returns the number of jobs for the first trial of a search. It extrapolates from the
// CPU cost in the base runs to the load that would saturate all cores. If the base runs already
// exceeded the lateness limit, it scales the load down instead. Without base runs, it returns the
// workload's number of jobs.
func (v *comparisonRun) initialJobs(t task) int {
	w, subject := t.workload, v.emptyFigure(t).Subject
	var spent, late []float64
	for _, f := range v.file.Figures {
		if f.Part == figure.Base && f.Subject.String() == subject.String() && f.Workload.Spread == w.Spread && f.Measures[figure.Executions] > 0 {
			spent = append(spent, f.Measures[figure.PodsCPU]+f.Measures[figure.StoreCPU])
			late = append(late, f.Measures[figure.LateP99])
		}
	}
	cpu, p99 := percentile.Of(spent, 50), percentile.Of(late, 50)
	jobs := float64(w.Jobs)
	switch {
	case p99 >= figure.HeldP99:
		jobs *= figure.HeldP99 / p99
	case cpu > 0:
		jobs = 1000 * float64(v.file.Machine.Cores) / cpu * w.Every.Seconds()
	}
	return min(max(int(jobs), 1), MaxJobs)
}

// maxThroughput searches for the maximum throughput of a task.
func (v *comparisonRun) maxThroughput(ctx context.Context, c Config, t task) (figure.Measures, []string, error) {
	w := t.workload
	w.Jobs = v.initialJobs(t)
	c.Search = comparisonSearchEnd()
	c.Search.Time = t.searchTime
	rep, err := Ceiling(ctx, c, w, nil)
	if err != nil {
		return nil, nil, err
	}
	m, facts, notes := rep.Measures()
	if facts != nil {
		v.facts[t.system.Name] = facts
	}
	if changes, limit := m[figure.Changes], v.limits[t.system.Name]; limit > 0 && changes > 0 {
		m[figure.LimitShare] = 100 * rep.PerSecond * changes / limit
	}
	return m, notes, nil
}

// Measures converts the report to [figure.Measures]. It also returns facts and notes to display
// with the measurements. The facts are the store's version and settings.
func (rep *CeilingReport) Measures() (m figure.Measures, facts []figure.Fact, notes []string) {
	m = figure.Measures{}
	failed := Trial{Jobs: MaxJobs + 1}
	for _, trial := range rep.Trials {
		switch {
		case trial.Passed && trial.Jobs == rep.Jobs:
			m, facts = trial.Report.Measures(), trial.Report.Store.Facts
		case !trial.Passed && trial.Jobs > rep.Jobs && trial.Jobs < failed.Jobs:
			failed = trial
		}
	}
	if failed.Jobs <= MaxJobs {
		notes = append(notes, fmt.Sprintf("%.0f triggers per second were not sustained: %s", failed.PerSecond, failed.Reason))
	}
	m[figure.CeilingRate] = rep.PerSecond
	if rep.Limited {
		notes = append(notes, "the search ended before any trial failed, so the maximum throughput is higher than shown")
	}
	return m, facts, notes
}
