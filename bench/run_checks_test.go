package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/evidence"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// runPatiently is like Run, but keeps the pods running after the window until each process has
// executed a trigger, and the pods together have executed as many triggers as were due.
func runPatiently(t *testing.T, c Config, w Workload) *Report {
	t.Helper()
	r := newRun(c, w)
	due := int(w.Rate() * (w.Warmup + w.Window).Seconds())
	catchUp := func(ctx context.Context) error {
		return waitfor.Poll(ctx, func() error {
			responses, err := r.fleet.callAll(ctx, func(int) request { return request{Executions: true} })
			total := 0
			for _, a := range responses {
				total += a.Executions
			}
			if err == nil && (total < due || slices.ContainsFunc(responses, func(a response) bool { return a.Executions == 0 })) {
				return fmt.Errorf("a process is idle, or too few triggers have run: %d of %d", total, due)
			}
			return err
		})
	}
	rep, err := r.runSteps(t.Context(), r.measureIdle, r.put, r.measureWindow, catchUp, r.settle)
	if err != nil {
		t.Fatal(err)
	}
	return rep
}

// checkSafety returns an error unless each of the expected triggers either ran once, in order and
// not early, or was skipped or is still pending. Unlike Report.OK, it does not depend on load.
func checkSafety(m figure.Measures, expected float64) error {
	err := checkSafetyAfterKill(m, expected)
	if n, ok := m[figure.MissingLost]; !ok || n != 0 {
		return errors.Join(err, fmt.Errorf("%s is not 0 in %v", figure.MissingLost, m))
	}
	return err
}

// checkSafetyAfterKill is like checkSafety, but accepts triggers that are recorded as lost.
func checkSafetyAfterKill(m figure.Measures, expected float64) error {
	var wrong []error
	for _, name := range []figure.Measure{figure.Duplicates, figure.Unexpected, figure.Disorder, figure.Early, figure.MissingUnexplained} {
		if n, ok := m[name]; !ok || n != 0 {
			wrong = append(wrong, fmt.Errorf("%s is not 0 in %v", name, m))
		}
	}
	if m[figure.Expected] != expected || m[figure.Executions]+m[figure.Missing] != expected {
		wrong = append(wrong, fmt.Errorf("want %v triggers in %v", expected, m))
	}
	return errors.Join(wrong...)
}

// checkTriggers fails the test if checkSafety does, and reports how punctual the run was.
func checkTriggers(t *testing.T, m figure.Measures, expected float64) {
	t.Helper()
	if err := checkSafety(m, expected); err != nil {
		t.Error(err)
	}
	reportPunctuality(t, m)
}

// reportPunctuality reports the missing triggers and the worst lateness as figures.
func reportPunctuality(t *testing.T, m figure.Measures) {
	t.Helper()
	timing.Reportf(t, "%v of %v triggers did not start in time; worst lateness of the others: %.0f ms", m[figure.Missing], m[figure.Expected], m[figure.LateMax])
}

// punctual reports whether the triggers ran on time. If they did not, their work may fall outside the
// measurement window, so the window's costs may be zero.
func punctual(m figure.Measures) bool {
	return m[figure.Missing] == 0 && m[figure.LateMax] < millis(lateAfter)
}

// runAndCheck runs a workload of 60 triggers, and checks that the report is safe and agrees with the
// execution log.
func runAndCheck(t *testing.T, c Config, w Workload) *Report {
	t.Helper()
	const want = 60
	c.Evidence = t.TempDir()
	rep := runPatiently(t, c, w)
	checkTriggers(t, rep.Measures(), want)
	got := rep.Triggers
	if rep.OK() != (got.Missing == 0) {
		t.Errorf("OK is %t for %+v", rep.OK(), got)
	}
	found, err := evidence.Read(c.Evidence)
	if err != nil {
		t.Fatal(err)
	}
	judged := evidence.Check(found, time.Now(), nil)
	missing := 0
	for _, v := range judged.Violations {
		switch v.Check {
		case evidence.CheckMissing:
			missing++
		case evidence.CheckSpread: // the other pod takes over the triggers of a stalled pod
			timing.Reportf(t, "%s", v.Detail)
		default:
			t.Errorf("%s: job %s at %v: %s", v.Check, v.Job, v.Fire, v.Detail)
		}
	}
	if judged.Executions != got.Executions || missing != got.Missing || judged.Low != want || judged.High != want || punctual(rep.Measures()) && judged.Sessions != w.Pods {
		var text bytes.Buffer
		_ = judged.WriteText(&text)
		t.Errorf("the report has %+v, but the execution log has %d executions in %d sessions:\n%s", got, judged.Executions, judged.Sessions, &text)
	}
	sum := 0
	for _, p := range rep.Pods {
		sum += p.Executions
	}
	if sum != got.Executions || len(rep.Pods) != w.Pods {
		t.Errorf("the pods' shares are %+v", rep.Pods)
	}
	if _, err := json.Marshal(rep); err != nil {
		t.Error(err)
	}
	return rep
}

// TestCheckSafety checks that the tests of real runs reject unsafe reports and accept slow ones.
func TestCheckSafety(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		Report

		safe bool
	}{
		"late":        {Report{Triggers: Triggers{Executions: 10}, Lateness: Lateness{Max: 60_000}}, true},
		"pending":     {Report{Triggers: Triggers{Executions: 9, Missing: 1}, MissingByCause: &MissingByCause{Pending: 1}}, true},
		"unexplained": {Report{Triggers: Triggers{Executions: 9, Missing: 1}, MissingByCause: &MissingByCause{Unexplained: 1}}, false},
		"lost":        {Report{Triggers: Triggers{Executions: 9, Missing: 1}, MissingByCause: &MissingByCause{Lost: 1}}, false},
		"duplicate":   {Report{Triggers: Triggers{Executions: 11, Duplicates: 1}}, false},
		"early":       {Report{Triggers: Triggers{Executions: 10, Early: 1}}, false},
	} {
		c.Triggers.Expected = 10
		if err := checkSafety(c.Measures(), 10); (err == nil) != c.safe {
			t.Errorf("%s: %v", name, err)
		}
	}
}
