package figure

import (
	"slices"
)

// A Spread is the median and range of a measure over repeated runs.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
	N      int     `json:"n"`
}

// SpreadOf returns the median and range of the given numbers. If there is an even number of them,
// the median is the mean of the middle two. For an empty slice, SpreadOf returns the zero Spread.
func SpreadOf(values []float64) Spread {
	n := len(values)
	if n == 0 {
		return Spread{}
	}
	v := slices.Sorted(slices.Values(values))
	return Spread{Median: (v[(n-1)/2] + v[n/2]) / 2, Min: v[0], Max: v[n-1], N: n}
}

// A Summary aggregates the results of repeated runs of the same benchmark.
type Summary struct {
	Subject  Subject            `json:"subject"`
	Part     Part               `json:"part"`
	Workload Workload           `json:"workload"`
	Repeats  int                `json:"repeats"`
	Failed   []string           `json:"failed,omitempty"`   // errors of the repeats that failed
	LeftOut  []string           `json:"left_out,omitempty"` // distinct reasons why repeats were skipped
	Notes    []string           `json:"notes,omitempty"`    // distinct notes of all repeats
	Measures map[Measure]Spread `json:"measures,omitempty"`

	Unsupported bool `json:"unsupported,omitempty"` // see [Figure.Unsupported]
}

// repeatKey groups figures that are repeats of the same run. A summary takes its version and store
// settings from the first figure in the group.
type repeatKey struct {
	name, store string
	part        Part
	workload    Workload
}

// Summarize groups repeated runs of the same benchmark and returns one summary per group. The
// summaries are in the order in which the benchmarks first appear in the input.
func Summarize(figures []Figure) []Summary {
	var out []Summary
	at := map[repeatKey]int{}
	values := map[repeatKey]map[Measure][]float64{}
	for _, f := range figures {
		key := repeatKey{f.Subject.Name, f.Subject.Store, f.Part, f.Workload}
		n, seen := at[key]
		if !seen {
			n = len(out)
			at[key], values[key] = n, map[Measure][]float64{}
			out = append(out, Summary{Subject: f.Subject, Part: f.Part, Workload: f.Workload})
		}
		out[n].add(f)
		for m, v := range f.Measures {
			values[key][m] = append(values[key][m], v)
		}
	}
	for key, n := range at {
		out[n].Measures = make(map[Measure]Spread, len(values[key]))
		for m, v := range values[key] {
			out[n].Measures[m] = SpreadOf(v)
		}
	}
	return out
}

func (s *Summary) add(f Figure) {
	s.Repeats++
	s.Unsupported = s.Unsupported || f.Unsupported
	if f.Failed != "" {
		s.Failed = append(s.Failed, f.Failed)
	}
	if f.LeftOut != "" && !slices.Contains(s.LeftOut, f.LeftOut) {
		s.LeftOut = append(s.LeftOut, f.LeftOut)
	}
	for _, n := range f.Notes {
		if !slices.Contains(s.Notes, n) {
			s.Notes = append(s.Notes, n)
		}
	}
}
