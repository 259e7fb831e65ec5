// Package benchreport renders benchmark results as text tables and as the chart of the README.
package benchreport

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/belfry-io/belfry/bench/figure"
)

// A Report holds the results of one or more files.
type Report struct {
	File *figure.File // all results, with the date and the machine of the first file

	summaries []summary
	warnings  []string // about the input files
}

// Of merges result files into a report, which warns if they come from different machines.
func Of(files ...*figure.File) *Report {
	all := &figure.File{Format: figure.Format, Made: files[0].Made, Machine: files[0].Machine}
	r := &Report{File: all}
	for _, f := range files {
		all.Figures = append(all.Figures, f.Figures...)
		if differentMachine(f.Machine, all.Machine) {
			r.warnings = append(r.warnings, fmt.Sprintf("some results were measured on a different machine (%s) and are not comparable", machineText(f.Machine)))
		}
	}
	r.summaries = summarize(all.Figures)
	return r
}

// differentMachine reports whether a and b differ. It ignores the CPU model and memory size unless
// both machines report them.
func differentMachine(a, b figure.Machine) bool {
	return a.Cores != b.Cores || a.OS != b.OS || a.CPU != b.CPU && a.CPU != "" && b.CPU != "" || a.Memory != b.Memory && a.Memory > 0 && b.Memory > 0
}

// WriteFiles writes report.json and comparison.svg to dir, which it creates if necessary.
func (r *Report) WriteFiles(dir string) error {
	var results bytes.Buffer
	if err := errors.Join(r.File.Write(&results), os.MkdirAll(dir, 0o755)); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "report.json"), results.Bytes(), 0o644),
		os.WriteFile(filepath.Join(dir, "comparison.svg"), []byte(r.chart()), 0o644),
	)
}

// label returns the heading of a subject's column, which is just the store if the report covers only
// one scheduler.
func (r *Report) label(s figure.Subject) string {
	if slices.ContainsFunc(r.summaries, func(other summary) bool { return other.subject.Name != s.Name }) {
		return s.String()
	}
	return s.Store
}
