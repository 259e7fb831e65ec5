package bench

import (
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
