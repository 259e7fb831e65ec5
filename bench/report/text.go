package report

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// WriteText writes a table for each combination of experiment and workload that has results, then
// the notes, and then a summary. Each cell shows the median and range of one measurement over the
// repeated runs. No line is wider than 80 columns.
func (d *Data) WriteText(out io.Writer) error {
	var text strings.Builder
	writeWrapped(&text, machineText(d.Machine)+", "+d.Made.UTC().Format("2006-01-02T15:04:05Z"))
	for _, p := range figure.Parts() {
		for _, t := range d.tables(p) {
			t.write(&text, partTitle(p)+": "+t.Workload)
		}
	}
	for i, note := range d.notes() {
		if i == 0 {
			fmt.Fprintln(&text)
		}
		writeWrapped(&text, "note: "+note)
	}
	d.summary().write(&text, "Summary")
	if _, err := io.WriteString(out, text.String()); err != nil {
		return fmt.Errorf("write the tables: %w", err)
	}
	return nil
}

// notes returns the distinct warnings about input files, failed or skipped runs, and measurement
// conditions.
func (d *Data) notes() []string {
	var all []string
	seen := map[string]bool{}
	add := func(text string) {
		if !seen[text] {
			seen[text] = true
			all = append(all, text)
		}
	}
	for _, n := range d.conditions() {
		add(n)
	}
	for _, s := range d.Summaries {
		for _, why := range s.Failed {
			add(fmt.Sprintf("%s, %s: failed: %s", s.Subject, s.Part, why))
		}
		for _, why := range s.LeftOut {
			if s.Unsupported {
				add(fmt.Sprintf("%s, %s: not supported: %s", s.Subject, s.Part, why))
				continue
			}
			if len(s.Measures) > 0 {
				add("some results have fewer repeats than requested: " + why)
				continue
			}
			add(fmt.Sprintf("%s, %s: skipped: %s", s.Subject, s.Part, why))
		}
		for _, n := range s.Notes {
			add(fmt.Sprintf("%s, %s: %s", s.Subject, s.Part, n))
		}
	}
	return all
}

// conditions returns the warnings about the input files and about other load on the machine.
func (d *Data) conditions() []string {
	all := slices.Clone(d.Notes)
	if runs, most := d.noisyRuns(); runs > 0 {
		all = append(all, fmt.Sprintf("in %d of %d runs other programs used more than %d%% of the machine's CPU (up to %.0f%%), so those results understate performance", runs, len(d.Figures), figure.MuchOfCore, most))
	}
	return all
}

// noisyRuns returns the number of runs in which other programs used too much of the machine's CPU,
// and the highest percentage that they used.
func (d *Data) noisyRuns() (runs int, most float64) {
	for _, f := range d.Figures {
		if share := f.Measures[figure.OthersCPU] / float64(max(d.Machine.Cores, 1)); share > figure.MuchOfCore {
			runs++
			most = max(most, share)
		}
	}
	return runs, min(most, 100)
}
