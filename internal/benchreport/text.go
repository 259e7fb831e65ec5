package benchreport

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// WriteText writes a table for each experiment and workload, with the median and range of every
// measure. All notes and the main results follow. No line is wider than 80 columns.
func (r *Report) WriteText(out io.Writer) error {
	var text strings.Builder
	writeWrapped(&text, machineText(r.File.Machine)+", "+r.File.Made.UTC().Format(time.RFC3339))
	for _, p := range figure.Parts() {
		for rest := filter(r.part(p), summary.measured); len(rest) > 0; {
			w := rest[0].workload
			same := func(s summary) bool { return s.workload == w }
			r.measuresTable(filter(rest, same)).write(&text)
			rest = slices.DeleteFunc(rest, same)
		}
	}
	if notes := r.notes(); len(notes) > 0 {
		fmt.Fprintln(&text)
		writeNotes(&text, notes)
	}
	r.mainTable("Summary").write(&text)
	_, err := io.WriteString(out, text.String())
	return err
}

// WriteBrief writes the main results, and the notes without which they would mislead.
func (r *Report) WriteBrief(out io.Writer) error {
	var text strings.Builder
	writeWrapped(&text, machineText(r.File.Machine))
	r.mainTable("").write(&text)
	writeNotes(&text, r.problems())
	_, err := io.WriteString(out, text.String())
	return err
}

// measuresTable returns all measures of summaries that have the same part and workload.
func (r *Report) measuresTable(of []summary) *table {
	t := &table{title: of[0].part.Title() + ": " + of[0].workload.String()}
	for _, s := range of {
		t.heads = append(t.heads, r.label(s.subject))
	}
	for _, info := range figure.Infos() {
		x := row{title: info.Title}
		for _, s := range of {
			x.cells = append(x.cells, s.spread(info.Measure).text(info.Unit))
		}
		t.rows = append(t.rows, x)
	}
	return t
}

// Line returns a one-line summary of a run. It omits measures that are zero, except p99 lateness.
func Line(f *figure.Figure) string {
	if reason := noResult(f); reason != "" {
		return reason
	}
	main := []figure.Measure{
		figure.CeilingRate, figure.LimitShare, figure.TakeOverMS, figure.RecoveryMS, figure.GapMS, figure.LimitRate, figure.CommitP50,
		figure.LateP50, figure.LateP99, figure.PodsCPU, figure.Missing, figure.MissingUnexplained, figure.Duplicates,
	}
	var parts []string
	for _, info := range figure.Infos() {
		m := info.Measure
		shown := slices.Contains(main, m) || f.Part == figure.Tasks && m != figure.Expected && m != figure.Executions
		if v, ok := f.Measures[m]; ok && shown && (v != 0 || m == figure.LateP99) {
			parts = append(parts, info.Title+" "+quantity(v, info.Unit))
		}
	}
	return strings.Join(parts, ", ")
}
