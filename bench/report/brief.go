package report

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/bench/figure"
)

// WriteBrief writes the main results for jobs, tasks, the network workload and sizing. They form one
// table if all subjects fit in 80 columns. Of the notes, it writes only failed or skipped runs, missing
// or duplicate executions, and disturbed measurements.
func (d *Data) WriteBrief(out io.Writer) error {
	var text strings.Builder
	writeWrapped(&text, d.shortMachineText())
	subjects := d.measuredSubjects()
	if all := d.joinedKeyTables(subjects); len(all.blocks()) == 1 {
		all.write(&text, "")
	} else {
		for _, k := range d.keyTables() {
			d.keyTable(k, k.subjects(subjects)).write(&text, k.title)
		}
	}
	for _, problem := range d.problems() {
		writeWrapped(&text, "note: "+problem)
	}
	if _, err := io.WriteString(out, text.String()); err != nil {
		return fmt.Errorf("write the tables: %w", err)
	}
	return nil
}

// joinedKeyTables returns one table, in which the title of each key table is a row.
func (d *Data) joinedKeyTables(subjects []figure.Subject) *table {
	all := &table{}
	for _, k := range d.keyTables() {
		t := d.keyTable(k, subjects)
		all.Heads = t.Heads
		if len(t.Rows) > 0 {
			all.Rows = append(all.Rows, slices.Concat([]string{k.title}, make([]string, len(subjects))))
		}
		for _, row := range t.Rows {
			all.Rows = append(all.Rows, slices.Concat([]string{"  " + row[0]}, row[1:]))
		}
	}
	return all
}

// problems returns the notes without which the key tables would mislead.
func (d *Data) problems() []string {
	all := d.conditions()
	var skipped []figure.Figure
	for _, f := range d.Figures {
		if f.LeftOut != "" && !f.Unsupported {
			skipped = append(skipped, f)
		}
	}
	if len(skipped) > 0 {
		first := skipped[0]
		all = append(all, fmt.Sprintf("%d of %d runs were skipped, first %s, %s: %s", len(skipped), len(d.Figures), first.Subject, first.Part, first.LeftOut))
	}
	for _, s := range d.Summaries {
		if len(s.Failed) > 0 {
			all = append(all, fmt.Sprintf("%s, %s: failed: %s", s.Subject, s.Part, s.Failed[0]))
		}
		missing, twice := s.Measures[figure.Missing].Max, s.Measures[figure.Duplicates].Max+s.Measures[figure.Unexpected].Max
		if missing+twice > 0 {
			all = append(all, fmt.Sprintf("%s, %s: %s missing, %s duplicate or unexpected executions", s.Subject, s.Part, number(missing), number(twice)))
		}
	}
	return all
}
