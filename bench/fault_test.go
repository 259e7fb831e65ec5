package bench

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
)

// TestCostOfFault checks the recovery time and the longest gap between starts after a fault.
func TestCostOfFault(t *testing.T) {
	t.Parallel()
	at := func(s float64) int64 { return begin().Add(time.Duration(s * float64(time.Second))).UnixNano() }
	fault := span{From: begin().Add(2 * time.Second), To: begin().Add(3 * time.Second)}
	end := begin().Add(10 * time.Second)
	regular := []triggerTimes{{at(1), at(1.9)}, {at(2.1), at(2.1)}, {at(4), at(4.1)}, {at(6), at(6.2)}, {at(9), at(9)}}
	for _, c := range []struct {
		name      string
		started   []triggerTimes
		absent    fireTimes
		back, gap time.Duration
	}{
		{"nothing late after it", regular, nil, 0, 2800 * time.Millisecond},
		{"one is late", append([]triggerTimes{{at(4), at(4.5)}, {at(3), at(7)}}, regular...), nil, 4 * time.Second, 2 * time.Second},
		{"one never started", regular, fireTimes{0: {at(2.5), at(5)}}, 2 * time.Second, 2800 * time.Millisecond},
		{"one started after the window", append([]triggerTimes{{at(9), at(11)}}, regular...), nil, 8 * time.Second, 2800 * time.Millisecond},
		{"nothing started", nil, nil, 0, 8 * time.Second},
	} {
		x := &tally{started: c.started, absent: c.absent}
		if back, gap := x.cost(fault, end); back != c.back || gap != c.gap {
			t.Errorf("%s: back after %v, gap %v; want %v, %v", c.name, back, gap, c.back, c.gap)
		}
	}
}

// TestStreamedRecords checks that streamed records reach the file before it is closed, so that they
// survive a kill.
func TestStreamedRecords(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "records")
	window := span{From: begin(), To: begin().Add(time.Second)}
	var r recorder
	if err := r.stream(path); err != nil {
		t.Fatal(err)
	}
	for n := range 3 {
		r.add(record{job: uint32(n), fire: begin().UnixNano()})
		if all, err := readRecords(path, window); err != nil || len(all) != n+1 || all[n].job != uint32(n) {
			t.Errorf("after %d records there are %d, %v", n+1, len(all), err)
		}
	}
	if err := r.write(path); err != nil {
		t.Error(err)
	}
	if err := r.write(path); err == nil {
		t.Error("closing the file twice returned no error")
	}
	if err := r.stream(filepath.Join(path, "below")); err == nil {
		t.Error("streaming to an invalid path returned no error")
	}
}

// TestRelease_FaultsOnRedis kills a pod and freezes the server. It checks that both faults are
// measured and that no trigger runs twice.
func TestRelease_FaultsOnRedis(t *testing.T) {
	t.Parallel()
	programs := map[string]string{"redis-server": proctest.Find(t, "redis", "redis-server")}
	w := workloadForTest()
	w.Pods, w.Spread, w.Window = 3, true, 5*time.Second
	for want, f := range map[string]Fault{"sent SIGKILL to pod-2 (one of 3 pods)": {}, "froze redis with SIGSTOP for 700ms": {Freeze: 700 * time.Millisecond}} {
		c := configForTest("start:redis")
		c.Programs = programs
		check := checkSafety
		if f.Freeze == 0 {
			c.Command, check = commandWithDefaultTTL, checkSafetyAfterKill
		}
		rep, err := RunFault(t.Context(), c, w, f)
		if err != nil {
			t.Fatal(err)
		}
		if rep.Fault == nil || rep.Fault.What != want || rep.Fault.GapMS <= 0 || rep.Cost.PodsCPUSeconds != nil {
			t.Fatalf("want %s: %+v, costs %+v", want, rep.Fault, rep.Cost)
		}
		if err := check(rep.Measures(), 100); err != nil {
			t.Errorf("%s: %v", want, err)
		}
		reportPunctuality(t, rep.Measures())
		if rep.Triggers.Executions == 0 && rep.Counts.Succeeded == 0 {
			t.Errorf("%s: nothing ran: %+v", want, rep.Counts)
		}
		if rep.Fault.FrozenMS < millis(f.Freeze) {
			t.Errorf("the store was frozen for only %v ms, not %v", rep.Fault.FrozenMS, f.Freeze)
		}
		// Handlers start during a freeze if their triggers were claimed before it. On a busy machine,
		// pods claim further ahead and start later, which shortens the gap.
		timing.Reportf(t, "%s: the longest gap between starts was %.0f ms", want, rep.Fault.GapMS)
	}
}

func TestRelease_UnsupportedFaults(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "runs a benchmark with pod processes")
	w := workloadForTest()
	w.Window = 4 * time.Second
	for want, f := range map[string]Fault{
		"pods: cannot kill just one pod because all pods run in the same process":                                              {},
		"backend: the benchmark can freeze only a server that it started":                                                      {Freeze: time.Second},
		"for: the measurement window (4s) is too short for the cluster to recover from the fault; use a window of at least 5s": {Freeze: 2 * time.Second},
	} {
		if _, err := RunFault(t.Context(), configForTest("memory"), w, f); !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// TestRelease_Limits checks that the store-only benchmark returns results and leaves no keys behind.
func TestRelease_Limits(t *testing.T) {
	t.Parallel()
	server := proctest.StartRedis(t)
	for _, address := range []string{"memory", server.URL("")} {
		got, err := MeasureLimits(t.Context(), configForTest(address), workloadForTest(), 200*time.Millisecond)
		if err != nil {
			t.Fatal(err)
		}
		var callers, batch int
		_, err = fmt.Sscanf(strings.Join(got.Notes, "\n"), "fastest with %d callers and batches of %d", &callers, &batch)
		if m := got.Measures; err != nil || m[figure.LimitRate] <= 0 || batch == 0 || callers == 0 || m[figure.CommitP50] <= 0 || m[figure.CommitP99] < m[figure.CommitP50] {
			t.Errorf("%s: %+v", address, got)
		}
	}
	if n := clientOf(t, server).DBSize(t.Context()).Val(); n != 0 {
		t.Errorf("%d keys are left", n)
	}
	w := workloadForTest()
	w.Jobs = 0
	if _, err := MeasureLimits(t.Context(), configForTest("memory"), w, time.Second); !errors.Is(err, core.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}
