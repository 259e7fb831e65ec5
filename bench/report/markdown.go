package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// writeMarkdown writes the key tables and all notes.
func (d *Data) writeMarkdown(out io.Writer) error {
	var text strings.Builder
	fmt.Fprintf(&text, "# Benchmark results\n\nMeasured on %s: %s.\n", d.Made.UTC().Format("2 January 2006"), machineText(d.Machine))
	for _, k := range d.keyTables() {
		t := d.keyTable(k, k.subjects(d.measuredSubjects()))
		if len(t.Rows) == 0 {
			continue
		}
		fmt.Fprintf(&text, "\n## %s\n\n| Figure | %s |\n", k.title, strings.Join(t.Heads[1:], " | "))
		fmt.Fprintf(&text, "|---|%s\n", strings.Repeat("--:|", len(t.Heads)-1))
		for _, row := range t.Rows {
			fmt.Fprintf(&text, "| %s |\n", strings.Join(row, " | "))
		}
	}
	notes := d.problems()
	for _, note := range d.notes() {
		if !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	if len(notes) > 0 {
		fmt.Fprintf(&text, "\n## Notes\n\n- %s\n", strings.Join(notes, "\n- "))
	}
	if _, err := io.WriteString(out, text.String()); err != nil {
		return fmt.Errorf("write the tables: %w", err)
	}
	return nil
}
