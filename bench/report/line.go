package report

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// Line returns a one-line summary of f.
func Line(f *figure.Figure) string {
	if f.Failed != "" {
		return "failed: " + f.Failed
	}
	if f.Unsupported {
		return "not supported: " + f.LeftOut
	}
	if f.LeftOut != "" {
		return "skipped: " + f.LeftOut
	}
	var parts []string
	for _, m := range keyMeasures(f.Part) {
		v, there := f.Measures[m]
		if !there || v == 0 && m != figure.LateP99 {
			continue
		}
		i, _ := figure.Describe(m)
		parts = append(parts, i.Title+" "+quantity(v, i.Unit))
	}
	return strings.Join(parts, ", ")
}

// keyMeasures returns the measures that summarize a part. Line omits those that are zero, except
// p99 lateness.
func keyMeasures(p figure.Part) []figure.Measure {
	switch p {
	case figure.Limit:
		return []figure.Measure{figure.LimitRate, figure.CommitP50}
	case figure.Ceiling:
		return []figure.Measure{figure.CeilingRate, figure.LimitShare}
	case figure.Tasks:
		return slices.DeleteFunc(columns(p), func(m figure.Measure) bool { return m == figure.Executions })
	case figure.TakeOver, figure.Stall:
		return append([]figure.Measure{figure.TakeOverMS, figure.RecoveryMS}, faultCosts()...)
	case figure.Daily, figure.Base, figure.Rate, figure.Jobs, figure.Pods, figure.Handler, figure.Payload:
	}
	return []figure.Measure{figure.LateP50, figure.LateP99, figure.PodsCPU, figure.Missing, figure.MissingUnexplained, figure.Duplicates}
}
