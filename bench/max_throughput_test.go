package bench

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestSearch checks that a search ends within 5% below the true maximum and needs few trials.
func TestSearch(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	for _, start := range []int{1, 7, 1000, 60_000, limit} {
		for _, ceiling := range []int{1, 2, 3, 10, 999, 1000, 1001, 12_345, 400_000, limit - 1} {
			trials, highest := 0, 0
			best, failed, err := Search(start, limit, End{Within: searchTolerance}, func(n int) (bool, error) {
				trials++
				if n < 1 || n > limit {
					t.Fatalf("start %d: trial with %d is out of range", start, n)
				}
				if n <= ceiling {
					highest = max(highest, n)
				}
				return n <= ceiling, nil
			})
			if err != nil || !failed || best != highest {
				t.Errorf("start %d, ceiling %d: best %d of %d, failed %t, %v", start, ceiling, best, highest, failed, err)
			}
			if best > ceiling || float64(best) < float64(ceiling)/1.06-1 {
				t.Errorf("start %d: the true maximum is %d, but the search found %d", start, ceiling, best)
			}
			if trials > 30 {
				t.Errorf("start %d, ceiling %d: %d trials", start, ceiling, trials)
			}
		}
	}
}

// TestSearchSurvivesAHiccup checks that one spurious failure in any trial does not change the
// result.
func TestSearchSurvivesAHiccup(t *testing.T) {
	t.Parallel()
	for _, ceiling := range []int{1000, 12_345, 400_000} {
		for hiccup := range 20 {
			trials := 0
			best, failed, err := Search(10_000, 1<<20, End{Within: searchTolerance}, func(n int) (bool, error) {
				trials++
				return n <= ceiling && trials != hiccup, nil
			})
			if err != nil || !failed || best > ceiling || float64(best) < float64(ceiling)/1.06-1 {
				t.Errorf("ceiling %d, trial %d of %d failed: got %d, %t, %v", ceiling, hiccup, trials, best, failed, err)
			}
		}
	}
}

func TestSearchEnds(t *testing.T) {
	t.Parallel()
	for ceiling, want := range map[int]int{0: 0, 10: 7, 700: 500, 1 << 20: 16_000} { // the search stops after five trials, or later if none has passed yet
		trials := 0
		best, failed, err := Search(1000, 1<<20, End{Within: 0.01, Trials: 5}, func(n int) (bool, error) {
			trials++
			return n <= ceiling, nil
		})
		if err != nil || best > ceiling || best < want || failed != (ceiling < 1<<20) || best > 7 && trials != 5 {
			t.Errorf("ceiling %d: got %d, %t after %d trials, %v", ceiling, best, failed, trials, err)
		}
	}
	yes := func(int) (bool, error) { return true, nil }
	no := func(int) (bool, error) { return false, nil }
	if best, failed, err := Search(10, 1000, End{Within: searchTolerance}, yes); best != 1000 || failed || err != nil {
		t.Errorf("all pass: %d, %t, %v", best, failed, err)
	}
	if best, failed, err := Search(10, 1000, End{Within: searchTolerance}, no); best != 0 || !failed || err != nil {
		t.Errorf("none passes: %d, %t, %v", best, failed, err)
	}
	down := errors.New("down")
	if _, _, err := Search(10, 1000, End{Within: searchTolerance}, func(n int) (bool, error) { return true, map[bool]error{true: down}[n > 30] }); !errors.Is(err, down) {
		t.Errorf("got %v, want the search to stop with the trial's error", err)
	}
	if _, _, err := Search(10, 1000, End{Within: searchTolerance}, func(n int) (bool, error) { return n < 15, map[bool]error{true: down}[n < 20 && n > 10] }); !errors.Is(err, down) {
		t.Errorf("got %v, want the bisection to stop with the trial's error", err)
	}
}

// TestBehind checks that each violation of the throughput criteria fails a trial.
func TestBehind(t *testing.T) {
	t.Parallel()
	sound := Report{Triggers: Triggers{Expected: 10, Executions: 10}, Lateness: Lateness{P99: 49.9, Max: 1000}}
	if got := sound.failureReasons(); len(got) > 0 {
		t.Errorf("a good trial failed: %q", got)
	}
	for want, change := range map[string]func(*Report){
		"2 duplicated":                  func(r *Report) { r.Triggers.Duplicates = 2 },
		"3 missing":                     func(r *Report) { r.Triggers.Missing = 3 },
		"4 unexpected":                  func(r *Report) { r.Triggers.Unexpected = 4 },
		"5 fencing tokens out of order": func(r *Report) { r.Triggers.Disorder = 5 },
		"no triggers were due":          func(r *Report) { r.Triggers = Triggers{} },
		"p99 is 50.0 ms":                func(r *Report) { r.Lateness.P99 = 50 },
		"pod-1 died":                    func(r *Report) { r.Notes = []string{"pod-1 died"} },
		"5 missing, late":               func(r *Report) { r.Triggers.Missing, r.Notes = 5, []string{"late"} },
	} {
		r := sound
		change(&r)
		if got := strings.Join(r.failureReasons(), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestLateWatch checks that a trial is aborted exactly when more than 1% of the window's triggers
// have started late.
func TestLateWatch(t *testing.T) {
	t.Parallel()
	w := Workload{Jobs: 100, Every: time.Second, Window: 2500 * time.Millisecond}
	window := span{From: time.Unix(10, 0), To: time.Unix(12, 0)}
	watch := newLateWatch(window, w.maxLate())
	lost := func() bool {
		select {
		case <-watch.over:
			return true
		default:
			return false
		}
	}
	fire := window.From.UnixNano()
	for range 3 {
		watch.observe(fire, fire+50e6)
		watch.observe(fire, fire+49e6)
		watch.observe(window.To.UnixNano(), fire+9e9)
		watch.observe(fire-1, fire+9e9)
	}
	if lost() || watch.inTime.Load() != 3 {
		t.Errorf("3 late starts of 300 must not abort the trial; %d starts were on time, want 3", watch.inTime.Load())
	}
	for range 3 { // further late starts must be harmless
		watch.observe(fire, fire+50e6)
		if !lost() {
			t.Error("4 late starts of 300 did not abort the trial")
		}
	}
}

// TestTrialFailed checks that a trial also fails if too few triggers have started when its window
// ends.
func TestTrialFailed(t *testing.T) {
	t.Parallel()
	r := run{w: Workload{Jobs: 100, Every: time.Second, Window: 2 * time.Second}}
	of := func(timed ...int) []response {
		var all []response
		for _, n := range timed {
			all = append(all, response{Measure: &usage{Timed: n}})
		}
		return all
	}
	for want, responses := range map[bool][]response{true: of(90, 7), false: of(90, 8)} {
		if got := r.trialFailed(responses); got != want {
			t.Errorf("%+v: got %t", responses, got)
		}
	}
	if !r.trialFailed([]response{{Measure: &usage{Timed: 200}}, {Measure: &usage{Lost: true}}}) || r.trialFailed([]response{{}}) {
		t.Error("one aborted host must fail the trial, and an empty response must not")
	}
	if r.w.Every = time.Minute; r.trialFailed(of(0)) {
		t.Error("the trial failed although possibly no trigger was due")
	}
}

// TestRelease_FailedTrialEndsEarly checks that a trial that cannot pass is aborted before its window
// ends. The window outlasts the context, so a trial that is not aborted returns an error.
func TestRelease_FailedTrialEndsEarly(t *testing.T) {
	t.Parallel()
	proctest.SkipIfShort(t, "runs a benchmark with pod processes")
	w := workloadForTest()
	w.Jobs, w.Concurrency, w.Window, w.Handler = 40, 1, 2*waitfor.Limit, 30*time.Millisecond // handlers run one at a time, so most start late
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	trial, err := runTrial(ctx, configForTest("memory"), w, w.Jobs)
	if err != nil || trial.Passed || trial.Reason != "p99 is over 50 ms" {
		t.Errorf("got %+v, %v", trial, err)
	}
}
