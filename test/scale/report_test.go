//go:build linux

package scale_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A figure is one measurement. A missed target never fails the test.
type figure struct {
	Phase   string  `json:"phase"`
	Name    string  `json:"name"`
	Value   float64 `json:"value"`
	Unit    string  `json:"unit"`
	Target  float64 `json:"target,omitempty"`  // upper limit; 0 means none
	Result  string  `json:"result,omitempty"`  // "met" or "missed"
	Problem string  `json:"problem,omitempty"` // a failed request or a wrong response

	cause error // the error that Problem describes
}

// A report prints each figure and rewrites its files at once, so an interrupted run keeps its results.
type report struct {
	Backend string    `json:"backend"`
	Jobs    int       `json:"jobs"`
	Cores   int       `json:"cores"`
	Began   time.Time `json:"began"`
	Figures []figure  `json:"figures"`

	t     *testing.T
	path  string // without extension
	phase string
}

func newReport(t *testing.T, path string, c *config) *report {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o750))
	return &report{Backend: c.backend, Jobs: c.jobs, Cores: runtime.NumCPU(), Began: time.Now(), t: t, path: path}
}

func (r *report) duration(name string, d, target time.Duration, problem error) {
	if d >= 10*time.Second || target > time.Second {
		r.add(name, d.Seconds(), "s", target.Seconds(), problem)
		return
	}
	r.add(name, d.Seconds()*1000, "ms", target.Seconds()*1000, problem)
}

func (r *report) memory(name string, bytes int, targetMB float64) {
	r.add(name, float64(bytes)/1e6, "MB", targetMB, nil)
}

func (r *report) add(name string, value float64, unit string, target float64, problem error) {
	f := figure{Phase: r.phase, Name: name, Value: value, Unit: unit, Target: target, cause: problem}
	switch {
	case problem != nil:
		f.Result, f.Problem = "missed", fmt.Sprintf("%.200s", strings.Join(strings.Fields(problem.Error()), " "))
	case target > 0 && value > target:
		f.Result = "missed"
	case target > 0:
		f.Result = "met"
	}
	r.Figures = append(r.Figures, f)
	fmt.Printf("%4.0fs %-8s %-52s %14s %10s  %s\n", append([]any{time.Since(r.Began).Seconds()}, f.cells()...)...)

	text := fmt.Appendf(nil, "# %d jobs on %s\n\nMeasured on %s with %d cores.\n\n", r.Jobs, r.Backend, r.Began.Format(time.DateOnly), r.Cores)
	text = append(text, "| Phase | Figure | Value | Target | Result |\n|---|---|--:|--:|---|\n"...)
	for i := range r.Figures {
		text = fmt.Appendf(text, "| %s | %s | %s | %s | %s |\n", r.Figures[i].cells()...)
	}
	must(r.t, os.WriteFile(r.path+".md", text, 0o600))
	data, err := json.MarshalIndent(r, "", "  ")
	must(r.t, err)
	must(r.t, os.WriteFile(r.path+".json", append(data, '\n'), 0o600))
}

func (f *figure) cells() []any {
	decimals, target, result := 1, "", f.Result
	if f.Value >= 100 {
		decimals = 0
	}
	if f.Target > 0 {
		target = fmt.Sprintf("< %g %s", f.Target, f.Unit)
	}
	if f.Problem != "" {
		result += ": " + f.Problem
	}
	return []any{f.Phase, f.Name, strconv.FormatFloat(f.Value, 'f', decimals, 64) + " " + f.Unit, target, result}
}
