package evidence

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"
)

// maxShown limits the violations per check in the text report. The JSON report lists all of them.
const maxShown = 20

//nolint:gochecknoglobals // never modified after initialization
var rule = strings.Repeat("=", 70)

// WriteText writes the report to w as human-readable text. The first part shows the execution
// counts and any duplicate executions. The second part shows the remaining checks, each with its
// result and its violations.
func (rep *Report) WriteText(w io.Writer) error {
	var p page
	rep.writeTotals(&p)
	rep.writeVerdicts(&p)
	rep.writeFurther(&p)
	if _, err := w.Write(p.Bytes()); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// A page buffers the report so that a single write outputs it, without interleaving with the output
// of other processes.
type page struct{ bytes.Buffer }

func (p *page) line(format string, args ...any) {
	fmt.Fprintf(&p.Buffer, format, args...)
	_ = p.WriteByte('\n') // writes to a bytes.Buffer never fail
}

// verdict writes the PASS or FAIL line of a check, followed by its violations.
func (p *page) verdict(found []Violation, pass, fail string) {
	if len(found) == 0 {
		p.line("✅ PASS: %s", pass)
		return
	}
	p.line("❌ FAIL: %s", fail)
	p.violations(found)
}

func (p *page) violations(found []Violation) {
	for i, v := range found {
		if i == maxShown {
			p.line("   ... and %d more, all of them in the JSON form of this report", len(found)-maxShown)
			return
		}
		p.line("   %s", v.String())
		for _, r := range v.Records {
			p.line("     %s", r.String())
		}
	}
}

func (rep *Report) writeTotals(p *page) {
	p.line("DISTRIBUTED TEST RESULTS")
	p.line("%s", rule)
	p.line("Total executions: %d", rep.Executions)
	p.line("Number of pods: %d", rep.PodCount)
	p.line("Executions per job:")
	for _, j := range rep.Jobs {
		mark := "✓"
		if !j.OK {
			mark = "✗"
		}
		p.line("  %s %s: %d times (expected: ~%d)", mark, j.Job, j.Executions, j.Expected)
	}
	p.line("Executions per pod:")
	for _, pod := range rep.Pods {
		p.line("  %s: %d times%s", pod.Pod, pod.Executions, pod.several())
	}
	for _, name := range rep.idleNames() {
		p.line("  %s: 0 times", name)
	}
	p.line("Checking for near-simultaneous duplicates...")
	found := rep.Found(CheckTwice, CheckNear)
	if len(found) == 0 {
		p.line("✅ No duplicates found!")
		return
	}
	p.line("❌ Found %d:", len(found))
	p.violations(found)
}

// several returns a note on the number of pods and sessions that share the name, or "" if there is
// only one session.
func (p *PodReport) several() string {
	switch {
	case p.Sessions < 2:
		return ""
	case p.Replicas < 2:
		return fmt.Sprintf(" (started again: %d sessions)", p.Sessions)
	case p.Replicas == p.Sessions:
		return fmt.Sprintf(" (%d pods of this name)", p.Replicas)
	}
	return fmt.Sprintf(" (%d pods of this name, %d sessions)", p.Replicas, p.Sessions)
}

// idleNames returns the names of the pods that executed nothing. It includes the session ID if the
// pod name alone is ambiguous.
func (rep *Report) idleNames() []string {
	count := make(map[string]int)
	for _, pod := range rep.Pods {
		count[pod.Pod]++
	}
	for _, f := range rep.Idle {
		count[f.pod()]++
	}
	names := make([]string, len(rep.Idle))
	for i, f := range rep.Idle {
		if names[i] = f.pod(); count[names[i]] > 1 {
			names[i] = strings.TrimSuffix(f.File, executionsExt)
		}
	}
	return names
}

// pod returns the pod name from the file name, without the session ID.
func (f *IdleFile) pod() string {
	name := strings.TrimSuffix(f.File, executionsExt)
	pod, _, _ := strings.CutLast(name, "-")
	return cmp.Or(pod, name)
}

func (rep *Report) writeVerdicts(p *page) {
	p.line("%s", rule)
	if rep.TotalOK() {
		p.line("✅ PASS: Total executions (%d) within acceptable range", rep.Executions)
	} else {
		p.line("❌ FAIL: Total executions (%d) outside acceptable range (%d to %d)", rep.Executions, rep.Low, rep.High)
	}
	if n := len(rep.Found(CheckTwice, CheckNear)); n > 0 {
		p.line("❌ FAIL: Duplicate executions detected (%d)", n)
	} else {
		p.line("✅ PASS: No duplicate executions detected")
	}
	p.line("%s", rule)
}

func (rep *Report) writeFurther(p *page) {
	p.line("FURTHER CHECKS")
	p.line("%s", rule)
	if rep.Run != "" {
		p.line("Run: %s, started %s", rep.Run, stamp(rep.Started))
	}
	if rep.Live {
		p.line("Still running: fire times after %s are not required yet", stamp(rep.Now.Add(-rep.Settle)))
	}
	l := rep.Lateness
	p.line("Lateness of %d triggers: p50 %s, p90 %s, p99 %s, max %s, min %s", l.Count, millis(l.P50), millis(l.P90), millis(l.P99), millis(l.Max), millis(l.Min))
	for _, t := range rep.Torn {
		p.line("Unfinished last line: %s:%d %s", t.File, t.Line, t.Reason)
	}
	if found := rep.Found(CheckNothing); len(found) > 0 {
		p.verdict(found, "", "Something to compare the executions with")
	}
	rep.writeChecks(p)
	p.line("%s", rule)
}

func (rep *Report) writeChecks(p *page) {
	missing := rep.Found(CheckMissing)
	unexpected := rep.Found(CheckUnexpected)
	early := rep.Found(CheckEarly)
	tokens := rep.Found(CheckTokens)
	twice := len(rep.Found(CheckTwice))
	unreadable := rep.Found(CheckReadable)
	if twice == 0 {
		p.line("✅ PASS: No trigger executed twice")
	} else {
		p.line("❌ FAIL: Triggers executed twice (%d, listed above)", twice)
	}
	due := rep.Low + len(rep.Accounted)
	p.verdict(missing, fmt.Sprintf("No trigger missing (%d due)", due), fmt.Sprintf("Triggers missing (%d of %d due)", len(missing), due))
	rep.writeAccounted(p)
	p.verdict(unexpected, "No execution at an unexpected time", fmt.Sprintf("Executions at unexpected times (%d)", len(unexpected)))
	p.verdict(early, fmt.Sprintf("No start before its fire time (clocks: %s)", millis(rep.Skew)), fmt.Sprintf("Starts before their fire time by more than %s (%d)", millis(rep.Skew), len(early)))
	p.verdict(tokens, "Tokens grow for every job", fmt.Sprintf("Tokens do not grow (%d)", len(tokens)))
	rep.writeSpread(p)
	p.verdict(unreadable, "Every line can be read", fmt.Sprintf("Lines that cannot be read (%d)", len(unreadable)))
}

// writeAccounted lists the fire times that were not executed because of a job's policy or because
// no pod was available. They are informational and are not violations.
func (rep *Report) writeAccounted(p *page) {
	if len(rep.Accounted) == 0 {
		return
	}
	p.line("   %d of them were not executed, for a reason that the pods give:", len(rep.Accounted))
	for i, a := range rep.Accounted {
		if i == maxShown {
			p.line("   ... and %d more, all of them in the JSON form of this report", len(rep.Accounted)-maxShown)
			return
		}
		reason := ""
		if a.Reason != "" {
			reason = " (" + a.Reason + ")"
		}
		p.line("   %s@%s: %s%s", a.Job, stamp(a.Fire), a.Outcome, reason)
	}
}

func (rep *Report) writeSpread(p *page) {
	idle := rep.Found(CheckSpread)
	if len(idle) == 0 && len(rep.Idle)+rep.Absent > 0 && !rep.SpreadRequired {
		p.line("✅ PASS: Spread over pods (%d triggers are too few to require a part of each of %d)", rep.Low, rep.PodCount+rep.Absent)
		return
	}
	p.verdict(idle, fmt.Sprintf("Every pod took part (%d)", rep.PodCount), fmt.Sprintf("Pods that took no part (%d)", len(idle)))
}

// String formats the violation as one line, without the log records that it refers to.
func (v Violation) String() string {
	switch {
	case v.Job == "":
		return v.Detail
	case v.Fire.IsZero():
		return fmt.Sprintf("%s: %s", v.Job, v.Detail)
	}
	return fmt.Sprintf("%s@%s: %s", v.Job, stamp(v.Fire), v.Detail)
}

// String formats the execution and its location in the log as one line.
func (r Record) String() string {
	nominal := ""
	if !r.Nominal.IsZero() {
		nominal = " nominal " + stamp(r.Nominal)
	}
	return fmt.Sprintf("fire %s%s started %s pod %s session %s attempt %d token %d (%s:%d)",
		stamp(r.Fire), nominal, stamp(r.Start), r.Pod, r.Session, r.Attempt, r.Token, r.File, r.Line)
}

// millis formats a duration in milliseconds with three decimals.
func millis(d time.Duration) string { return fmt.Sprintf("%.3f ms", inMillis(d)) }
