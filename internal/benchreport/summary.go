package benchreport

import (
	"slices"

	"github.com/belfry-io/belfry/bench/figure"
)

// A summary holds the repeats of one workload on one subject.
type summary struct {
	subject  figure.Subject
	part     figure.Part
	workload figure.Workload
	runs     []figure.Figure
}

// summarize groups the repeats, in order of first appearance.
func summarize(figures []figure.Figure) []summary {
	var all []summary
	for _, f := range figures {
		at := slices.IndexFunc(all, func(s summary) bool { return s.is(f.Subject) && s.part == f.Part && s.workload == f.Workload })
		if at < 0 {
			at = len(all)
			all = append(all, summary{subject: f.Subject, part: f.Part, workload: f.Workload})
		}
		all[at].runs = append(all[at].runs, f)
	}
	return all
}

func (s summary) is(subject figure.Subject) bool { return s.subject.String() == subject.String() }

func (s summary) isBelfry() bool { return s.subject.Name == figure.Belfry }

func (s summary) measured() bool {
	return slices.ContainsFunc(s.runs, func(f figure.Figure) bool { return len(f.Measures) > 0 })
}

// A spread is the median and range of a measure over the repeats that have it.
type spread struct {
	median, low, high float64
	known             bool
}

func (s summary) spread(m figure.Measure) spread {
	var values []float64
	for _, f := range s.runs {
		if v, ok := f.Measures[m]; ok {
			values = append(values, v)
		}
	}
	n := len(values)
	if n == 0 {
		return spread{}
	}
	slices.Sort(values)
	return spread{median: (values[(n-1)/2] + values[n/2]) / 2, low: values[0], high: values[n-1], known: true}
}

func filter(of []summary, keep func(summary) bool) []summary {
	return slices.DeleteFunc(slices.Clone(of), func(s summary) bool { return !keep(s) })
}

// summaryOf returns the subject's first summary, or one without runs.
func summaryOf(of []summary, subject figure.Subject) summary {
	if at := slices.IndexFunc(of, func(s summary) bool { return s.is(subject) }); at >= 0 {
		return of[at]
	}
	return summary{}
}

func (r *Report) part(p figure.Part) []summary {
	return filter(r.summaries, func(s summary) bool { return s.part == p })
}

// taskLoad returns the summaries of a named task workload, or of the mixed workload for "".
func (r *Report) taskLoad(name string) []summary {
	return filter(r.part(figure.Tasks), func(s summary) bool { return s.workload.TaskLoad == name })
}

// bursts returns the summaries in which all jobs fire together.
func bursts(of []summary) []summary {
	return filter(of, func(s summary) bool { return !s.workload.Spread })
}

// evenlySpread returns the summaries in which the fire times are spread evenly.
func evenlySpread(of []summary) []summary {
	return filter(of, func(s summary) bool { return s.workload.Spread })
}

// firstWorkload returns the workload of the first summary, or the zero value if there is none.
func firstWorkload(of []summary) figure.Workload {
	if len(of) == 0 {
		return figure.Workload{}
	}
	return of[0].workload
}

// likeFirst returns the summaries whose workload differs from the first summary's only in its
// concurrency and durations, so that their results can share a row.
func likeFirst(of []summary) []summary {
	essence := func(w figure.Workload) figure.Workload {
		w.Concurrency = 0
		w.WarmupSeconds = 0
		w.WindowSeconds = 0
		w.IdleSeconds = 0
		return w
	}
	return filter(of, func(s summary) bool { return essence(s.workload) == essence(of[0].workload) })
}

// firstPerSubject returns the first summary with results of each subject, split into belfry and other
// schedulers.
func firstPerSubject(of []summary) (own, others []summary) {
	seen := map[string]bool{}
	for _, s := range filter(of, summary.measured) {
		name := s.subject.String()
		switch {
		case seen[name]:
		case s.isBelfry():
			own = append(own, s)
		default:
			others = append(others, s)
		}
		seen[name] = true
	}
	return own, others
}
