package faults_test

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// A table is one of the result tables in README.md.
type table struct {
	mark   string // name used in the HTML comments that enclose the table
	faults []fault
}

func tables() []table {
	return []table{{"faults", redisFaults()}, {"faults of Raft", raftFaults()}, {"faults of etcd", etcdFaults()}}
}

func (t *table) begin() string { return "<!-- table of " + t.mark + ": made by make faults -->\n" }
func (t *table) end() string   { return "<!-- end of the table of " + t.mark + " -->\n" }

// head returns the column headers.
func head() []string {
	return []string{
		"fault", "description", "fire times", "succeeded", "lost", "skipped", "reruns", "twice", "unaccounted", "refused",
		"late before", "late during", "late after", "gap",
	}
}

// row formats the table row for a fault and its result.
func row(f *fault, r *result) string {
	cells := []string{f.name, f.description}
	for _, n := range []int{r.fires, r.succeeded, r.lost, r.skipped, r.reruns, r.twice, r.unaccounted, r.refused} {
		cells = append(cells, fmt.Sprint(n))
	}
	for _, d := range []time.Duration{r.before.p99(), r.during.p99(), r.after.p99(), r.gap} {
		cells = append(cells, rounded(d))
	}
	return line(cells)
}

func line(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// rounded formats d with two significant digits, because lateness is not measured more precisely
// than that.
func rounded(d time.Duration) string {
	if d >= 10*time.Second {
		return d.Round(time.Second).String()
	}
	unit := time.Microsecond
	for d >= 100*unit {
		unit *= 10
	}
	return d.Round(unit).String()
}

// write replaces the table in the named file with the given results. A fault without a result keeps
// its existing row.
func (t *table) write(name string, results []*result) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	before, old, after, err := t.find(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var b strings.Builder
	b.WriteString(before + t.begin() + line(head()))
	b.WriteString("|---|---|" + strings.Repeat("---:|", len(head())-2) + "\n")
	for i := range t.faults {
		if results[i] != nil {
			b.WriteString(row(&t.faults[i], results[i]))
			continue
		}
		begin := "| " + t.faults[i].name + " | " + t.faults[i].description + " | "
		at := strings.Index(old, begin)
		if at < 0 {
			return fmt.Errorf("%s: fault %q has no row yet; include it in this run", name, t.faults[i].name)
		}
		line, _, _ := strings.Cut(old[at:], "\n")
		b.WriteString(line + "\n")
	}
	b.WriteString(t.end() + after)
	return os.WriteFile(name, []byte(b.String()), 0o600)
}

// find splits text into the parts before, between and after the table's markers.
func (t *table) find(text string) (before, between, after string, err error) {
	before, rest, found := strings.Cut(text, t.begin())
	between, after, ended := strings.Cut(rest, t.end())
	if !found || !ended {
		return "", "", "", fmt.Errorf("table markers not found; add the lines %q and %q, then run: make faults", t.begin(), t.end())
	}
	return before, between, after, nil
}

// compare returns an error if the table in text does not list exactly the faults of t, in order.
func (t *table) compare(text string) error {
	_, between, _, err := t.find(text)
	if err != nil {
		return err
	}
	lines := strings.SplitAfter(between, "\n")
	lines = lines[:len(lines)-1]
	if len(lines) != len(t.faults)+2 {
		return fmt.Errorf("the table of %s has %d rows for %d faults; run: make faults", t.mark, len(lines)-2, len(t.faults))
	}
	for i := range t.faults {
		f := &t.faults[i]
		cells := strings.Split(strings.TrimPrefix(lines[i+2], "| "), " | ")
		if len(cells) != len(head()) || cells[0] != f.name || cells[1] != f.description {
			return fmt.Errorf("row %d of the table of %s does not match the fault %q, %q; run: make faults", i+1, t.mark, f.name, f.description)
		}
	}
	return nil
}
