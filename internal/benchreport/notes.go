package benchreport

import (
	"fmt"
	"io"
	"slices"

	"github.com/belfry-io/belfry/bench/figure"
)

// writeNotes writes each distinct note.
func writeNotes(out io.Writer, notes []string) {
	for i, note := range notes {
		if !slices.Contains(notes[:i], note) {
			writeWrapped(out, "note: "+note)
		}
	}
}

// noResult returns why a run has no result, or "" if it has one.
func noResult(f *figure.Figure) string {
	switch {
	case f.Failed != "":
		return "failed: " + f.Failed
	case f.Unsupported:
		return "not supported: " + f.LeftOut
	case f.LeftOut != "":
		return "skipped: " + f.LeftOut
	}
	return ""
}

func skipped(f figure.Figure) bool { return f.LeftOut != "" && !f.Unsupported }

func failed(f figure.Figure) bool { return f.Failed != "" }

func (s summary) note(text string) string { return fmt.Sprintf("%s, %s: %s", s.subject, s.part, text) }

// notes returns the conditions, the reasons for runs without a result, and the notes of all runs.
func (r *Report) notes() []string {
	all := r.conditions()
	for _, s := range r.summaries {
		for _, f := range s.runs {
			if skipped(f) && s.measured() {
				all = append(all, "some results have fewer repeats than requested: "+f.LeftOut)
			} else if reason := noResult(&f); reason != "" {
				all = append(all, s.note(reason))
			}
			for _, text := range f.Notes {
				all = append(all, s.note(text))
			}
		}
	}
	return all
}

// problems returns the conditions, failed or skipped runs, and missing or duplicate executions.
func (r *Report) problems() []string {
	all := r.conditions()
	if runs := slices.DeleteFunc(slices.Clone(r.File.Figures), func(f figure.Figure) bool { return !skipped(f) }); len(runs) > 0 {
		first := runs[0]
		all = append(all, fmt.Sprintf("%d of %d runs were skipped, first %s, %s: %s", len(runs), len(r.File.Figures), first.Subject, first.Part, first.LeftOut))
	}
	for _, s := range r.summaries {
		if at := slices.IndexFunc(s.runs, failed); at >= 0 {
			all = append(all, s.note(noResult(&s.runs[at])))
		}
		missing, twice := s.spread(figure.Missing).high, s.spread(figure.Duplicates).high+s.spread(figure.Unexpected).high
		if missing+twice > 0 {
			all = append(all, s.note(fmt.Sprintf("%s missing, %s duplicate or unexpected executions", number(missing), number(twice))))
		}
	}
	return all
}

// conditions returns the warnings about the input files and about other load on the machine.
func (r *Report) conditions() []string {
	all := slices.Clone(r.warnings)
	if runs, most := r.noisyRuns(); runs > 0 {
		all = append(all, fmt.Sprintf("in %d of %d runs other programs used more than %d%% of the machine's CPU (up to %.0f%%), so those results understate performance", runs, len(r.File.Figures), figure.MuchOfCore, most))
	}
	return all
}

// noisyRuns returns the number of runs in which other programs used too much of the machine's CPU,
// and the highest percentage that they used.
func (r *Report) noisyRuns() (runs int, most float64) {
	for _, f := range r.File.Figures {
		if share := f.Measures[figure.OthersCPU] / float64(max(r.File.Machine.Cores, 1)); share > figure.MuchOfCore {
			runs++
			most = max(most, share)
		}
	}
	return runs, min(most, 100)
}
