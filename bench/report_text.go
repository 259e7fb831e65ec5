package bench

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// WriteText writes the report as human-readable text.
func (r *Report) WriteText(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	line := func(name, format string, args ...any) { fmt.Fprintf(w, "%s\t%s\n", name, fmt.Sprintf(format, args...)) }
	line("workload", "%s", r.Workload)
	line("store", "%s", r.Store.text())
	line("machine", "%s", machineText(r.Machine))
	t := &r.Triggers
	line("triggers", "%d expected, %d executed, %d missing, %d duplicated; %.1f per second", t.Expected, t.Executions, t.Missing, t.Duplicates, t.PerSecond)
	if t.Unexpected+t.Disorder+t.Early > 0 {
		line("", "%d unexpected, %d with a fencing token out of order, %d started early", t.Unexpected, t.Disorder, t.Early)
	}
	if c := r.MissingByCause; c != nil {
		line("missing", "%s", c.text())
	}
	if c := r.Counts; c != nil {
		line("engine says", "%d fire times in the whole run: %d succeeded, %d failed, %d lost, %d cancelled, %d timed out, %d skipped as misfires, %d skipped as overlaps, %d pending",
			c.Fires, c.Succeeded, c.Failed, c.Lost, c.Cancelled, c.TimedOut, c.SkippedMisfire, c.SkippedOverlap, c.Pending)
	}
	l := &r.Lateness
	line("lateness", "p50 %s  p90 %s  p99 %s  max %s", ms(l.P50), ms(l.P90), ms(l.P99), ms(l.Max))
	shares := make([]string, len(r.Pods))
	for i, p := range r.Pods {
		shares[i] = fmt.Sprintf("%.1f%%", p.Percent)
	}
	line("share of pods", "%s", strings.Join(shares, " "))
	r.Cost.write(line)
	if busy := r.Cost.busy(r.Cost.OthersCPUSeconds); busy != nil && *busy > figure.MuchOfCore*float64(r.Machine.Cores) {
		line("", "other programs used %.0f%% of the machine's CPU during the measurement", *busy/float64(r.Machine.Cores))
	}
	if r.Idle != nil {
		r.Idle.writeIdle(line)
	}
	if m := r.Memory; m != nil {
		line("memory", "per job: %s B in the pods, %s B in the store; all pods together: %.1f MB", number(m.PodsPerJob, "%.0f"), number(m.StorePerJob, "%.0f"), float64(m.Pods)/1e6)
	}
	for _, n := range r.Notes {
		line("note", "%s", n)
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// busyLag is the longest that a measurement may be delayed before the report warns of an overloaded
// machine.
const busyLag = 500 * time.Millisecond

func (s *StoreInfo) text() string {
	parts := []string{s.Address}
	for _, f := range s.Facts {
		parts = append(parts, f.Name+" "+cmp.Or(f.Value, `""`))
	}
	text := strings.Join(parts, ", ")
	if s.Corrected {
		text += fmt.Sprintf("; the store's clock is %s ahead, and lateness is corrected for this", ms(s.ClockAheadMS))
	}
	return text
}

func machineText(m figure.Machine) string {
	text := fmt.Sprintf("%d cores, %s, %s, GOGC %d", m.Cores, m.OS, m.Go, m.GOGC)
	if m.CPU != "" {
		text += ", " + m.CPU
	}
	if m.Processes == 1 {
		text += "; store and pods in one process"
	}
	return text
}

func (c *Cost) write(line func(name, format string, args ...any)) {
	line("CPU", "seconds per 1,000 triggers: pods %s, store %s; use of one core: pods %s, store %s",
		number(c.PodsCPUSecondsPer1000, "%.4f"), number(c.StoreCPUSecondsPer1000, "%.4f"), number(c.busy(c.PodsCPUSeconds), "%.0f%%"), number(c.busy(c.StoreCPUSeconds), "%.0f%%"))
	if c.PodMemory > 0 {
		line("memory of a pod", "%.1f MB (largest pod)", float64(c.PodMemory)/1e6)
	}
	p := &c.PodCalls
	line("pods' calls", "%d write batches averaging %.1f changes, %d due-index reads returning %d entries, %d record reads, %d session calls", p.Apply, ratio(p.Ops, p.Apply), p.Due, p.Entries, p.Get, p.Sessions)
	line("conflicts", "%d (%s of changes); %d changes had an uncertain result", p.Conflicts, number(c.Conflicts, "%.2f%%"), p.Uncertain)
	if s := c.Server; s != nil {
		line("store, a trigger", "%s commands, %s scripts, %s B in, %s B out", number(s.CommandsPerTrigger, "%.2f"), number(s.ScriptsPerTrigger, "%.3f"),
			number(s.BytesInPerTrigger, "%.0f"), number(s.BytesOutPerTrigger, "%.0f"))
	}
}

func (c *Cost) writeIdle(line func(name, format string, args ...any)) {
	text := fmt.Sprintf("over %s, use of one core: pods %s, store %s; %.1f store calls", secs(c.Seconds),
		number(c.busy(c.PodsCPUSeconds), "%.2f%%"), number(c.busy(c.StoreCPUSeconds), "%.2f%%"), float64(c.PodCalls.requests())/c.Seconds)
	if s := c.Server; s != nil {
		text += fmt.Sprintf(", %.0f commands, %.0f index reads, %.0f B in, %.0f B out",
			float64(s.Commands)/c.Seconds, float64(s.indexReads())/c.Seconds, float64(s.BytesIn)/c.Seconds, float64(s.BytesOut)/c.Seconds)
	}
	line("idle", "%s per second", text)
}

// busy converts CPU seconds in the window to a percentage of one core. It returns nil if seconds is
// nil.
func (c *Cost) busy(seconds *float64) *float64 {
	if seconds == nil {
		return nil
	}
	return new(100 * *seconds / c.Seconds)
}

func number(v *float64, format string) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprintf(format, *v)
}

func ratio(a, b int64) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}

func ms(v float64) string { return fmt.Sprintf("%.1f ms", v) }

func secs(v float64) string { return time.Duration(v * float64(time.Second)).String() }

// TrialHeader is the table header for the rows returned by [Trial.Line].
const TrialHeader = "  triggers/s      jobs  passed   p50 ms   p99 ms   max ms  pods CPU  store CPU  missing  twice\n"

// Line formats the trial as one row of a table whose header is [TrialHeader]. The CPU column shows
// CPU seconds per 1,000 triggers.
func (t Trial) Line() string {
	passed := "yes"
	if !t.Passed {
		passed = "no"
	}
	head := fmt.Sprintf("%12.1f  %8d  %-6s", t.PerSecond, t.Jobs, passed)
	reason := strings.ReplaceAll(t.Reason, "\n", ", ")
	if t.Report == nil {
		return fmt.Sprintf("%s  %s\n", head, reason)
	}
	r := t.Report
	line := fmt.Sprintf("%s %8.1f %8.1f %8.1f  %8s  %9s  %7d  %5d", head, r.Lateness.P50, r.Lateness.P99, r.Lateness.Max,
		number(r.Cost.PodsCPUSecondsPer1000, "%.4f"), number(r.Cost.StoreCPUSecondsPer1000, "%.4f"), r.Triggers.Missing, r.Triggers.Duplicates)
	if reason != "" {
		line += "  " + reason
	}
	return line + "\n"
}

// Summary returns the result of the maximum throughput search in one line.
func (c *CeilingReport) Summary() string {
	switch {
	case c.Jobs == 0:
		return "no trial passed at any rate"
	case c.Limited:
		return fmt.Sprintf("maximum throughput: above %.0f triggers per second, the highest rate that the search tries", c.PerSecond)
	}
	return fmt.Sprintf("maximum throughput: %.0f triggers per second (p99 under %.0f ms, no missing or duplicate executions; accurate to %.0f%%)", c.PerSecond, c.P99MS, 100*searchTolerance)
}
