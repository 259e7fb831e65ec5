package bench

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
)

// reportForTest returns the report of a run on a server with missing and duplicate executions.
func reportForTest() *Report {
	w := workloadForTest()
	w.Handler, w.Payload = 5*time.Millisecond, 100
	r := &run{
		Address: "redis://u:hunter2@h:1/0", w: w, name: "bench-x1", ready: []readyResponse{{GOGC: 400}, {GOGC: 400}},
		offset: clockOffset{by: time.Second}, problems: []string{"pod-1 stopped with an error"},
		window: measured{
			span:  span{From: begin(), To: begin().Add(3 * time.Second)},
			hosts: []usage{{CPU: 1, Known: true, Store: calls{Apply: 10, Ops: 100, Conflicts: 5}}, {CPU: 0.5, Known: true, Lag: 0.6}},
			server: &Reading{
				CPU: 0.25, Commands: map[string]int64{"evalsha": 10, "hset": 90}, Scripts: 10, BytesIn: 1000, BytesOut: 500,
			},
		},
	}
	r.idle = &measured{
		span: r.window.span, hosts: []usage{{CPU: 0.003, Known: true, Store: calls{Apply: 1, Due: 2, Sessions: 3}}},
		server: &Reading{CPU: 0.03, Commands: map[string]int64{"evalsha": 300, "zrangebyscore": 800, "zrange": 90, "zcount": 10}, BytesIn: 60, BytesOut: 30},
	}
	rep := r.compose(&tally{
		Expected: 60, Executions: 50, Duplicates: 1, Missing: 11, Early: 2, perPod: []int{30, 20}, late: []time.Duration{time.Millisecond, 2 * time.Millisecond},
	}, []figure.Fact{{Name: "redis_version", Value: "7.0.15"}, {Name: "save", Value: ""}})
	rep.Counts = &core.Counts{Fires: 100, Succeeded: 90, SkippedOverlap: 10}
	return rep
}

func TestReportText(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	if err := reportForTest().WriteText(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"2 pods, 20 jobs every 1s, all firing together, measured for 3s after 1s of warm-up, handlers take 5ms, payload 100 B\n",
		`redis://u:xxxxx@h:1/0, redis_version 7.0.15, save ""; the store's clock is 1000.0 ms ahead, and lateness is corrected for this`,
		"60 expected, 50 executed, 11 missing, 1 duplicated; 16.7 per second\n",
		"0 unexpected, 0 with a fencing token out of order, 2 started early\n",
		"100 fire times in the whole run: 90 succeeded, 0 failed, 0 lost, 0 cancelled, 0 timed out, 0 skipped as misfires, 10 skipped as overlaps, 0 pending\n",
		"p50 1.0 ms  p90 2.0 ms  p99 2.0 ms  max 2.0 ms\n",
		"60.0% 40.0%\n",
		"seconds per 1,000 triggers: pods 30.0000, store 5.0000; use of one core: pods 50%, store 8%\n",
		"10 write batches averaging 10.0 changes, 0 due-index reads returning 0 entries, 0 record reads, 0 session calls\n",
		"5 (5.00% of changes); 0 changes had an uncertain result\n",
		"2.00 commands, 0.200 scripts, 20 B in, 10 B out\n",
		"over 3s, use of one core: pods 0.10%, store 1.00%; 2.0 store calls, 400 commands, 300 index reads, 20 B in, 10 B out per second\n",
		"pod-1 stopped with an error\n",
		"a measurement was taken 600.0 ms late",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is not in\n%s", want, &text)
		}
	}
	if rep := reportForTest(); rep.OK() || len(rep.failureReasons()) != 4 {
		t.Errorf("OK %t, behind %q", rep.OK(), rep.failureReasons())
	}
}

// TestUnmeasuredIsNotZero checks that a value that could not be measured is nil rather than zero.
func TestUnmeasuredIsNotZero(t *testing.T) {
	t.Parallel()
	m := measured{From: begin(), To: begin().Add(time.Second), hosts: []usage{{CPU: 1, Known: true}, {Known: false}}}
	c := m.cost(10)
	if c.PodsCPUSeconds != nil || c.PodsCPUSecondsPer1000 != nil || c.StoreCPUSeconds != nil || c.Server != nil || c.Conflicts != nil {
		t.Errorf("%+v", c)
	}
	m.hosts = m.hosts[:1]
	if c = m.cost(0); c.PodsCPUSeconds == nil || c.PodsCPUSecondsPer1000 != nil {
		t.Errorf("no trigger: %+v", c)
	}
}

func TestTrialLines(t *testing.T) {
	t.Parallel()
	failed := Trial{Jobs: 40, PerSecond: 40, Reason: "1 missing\n2 twice", Report: reportForTest()}
	if line := failed.Line(); !strings.HasSuffix(line, "1 missing, 2 twice\n") || strings.Count(line, "\n") != 1 || !strings.Contains(line, "40.0") {
		t.Errorf("%q", line)
	}
	broken := Trial{Jobs: 40, Reason: errors.Join(errors.New("a"), errors.New("b")).Error()}
	if line := broken.Line(); !strings.HasSuffix(line, "no      a, b\n") {
		t.Errorf("%q", line)
	}
	for want, rep := range map[string]CeilingReport{
		"no trial passed at any rate":                                  {},
		"maximum throughput: above 900 triggers per second":            {Jobs: 9, PerSecond: 900, Limited: true},
		"maximum throughput: 900 triggers per second (p99 under 50 ms": {Jobs: 9, PerSecond: 900, P99MS: 50},
	} {
		if got := rep.Summary(); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
