package web

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A fakeHistory is an archive that has only outcomes.
type fakeHistory struct {
	archive.Reader

	outcomes []core.Outcome // newest first
	gaps     []string
	absent   error                       // result of Missing
	after    func(context.Context) error // if set, its error follows the outcomes
}

func (f *fakeHistory) Missing(context.Context, archive.OutcomeQuery) ([]string, error) {
	return f.gaps, f.absent
}

func (f *fakeHistory) Outcomes(ctx context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		for _, o := range f.outcomes {
			selected := o.Job == q.Job && !o.Ended.Before(q.Since) && (q.Until.IsZero() || o.Ended.Before(q.Until))
			if selected && !yield(o, nil) {
				return
			}
		}
		if f.after != nil {
			yield(core.Outcome{}, f.after(ctx))
		}
	}
}

// slowingRuns returns n successful runs of the job "a", newest first. They ended one minute apart,
// and the i-th oldest took i seconds.
func slowingRuns(n int) []core.Outcome {
	start := time.Date(1999, time.January, 1, 0, 0, 0, 0, time.UTC)
	var all []core.Outcome
	for i := n; i > 0; i-- {
		ended := start.Add(time.Duration(i) * time.Minute)
		started := ended.Add(-time.Duration(i) * time.Second)
		all = append(all, core.Outcome{Job: "a", Fire: started, Kind: core.Succeeded, Started: started, Ended: ended})
	}
	return all
}

// chart returns the chart of the job "a", and the number of runs in it.
func (b *fixture) chart(query string) (chart durationChart, runs int) {
	b.t.Helper()
	w := b.send("GET", "/api/v1/jobs/a/durations?"+query, "")
	err := json.Unmarshal(w.Body.Bytes(), &chart)
	if err != nil || w.Code != http.StatusOK {
		b.t.Errorf("%d %s: %v", w.Code, w.Body, err)
	}
	for _, bucket := range chart.Buckets {
		runs += bucket.Succeeded + bucket.Failed
	}
	return chart, runs
}

// withStoredRuns returns a fixture whose job "a" has two runs in the store.
func withStoredRuns(t *testing.T, history archive.Reader) *fixture {
	t.Helper()
	b := newFixture(t, Options{Archive: history})
	b.put(core.Job{ID: "a", Handler: "work", Schedule: core.Manual()})
	for range 2 {
		_, err := b.s.RunNow(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		advanceTime(5 * time.Second)
	}
	return b
}

func TestDurationsShowSlowdown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		history := &fakeHistory{outcomes: slowingRuns(600), gaps: []string{"a gap"}}
		b := newFixture(t, Options{Archive: history})
		chart, runs := b.chart("")
		first := durationBucket{From: history.outcomes[599].Ended, To: history.outcomes[590].Ended, Succeeded: 10, MedianMS: 5500, MaxMS: 10_000}
		if runs != 600 || len(chart.Buckets) != chartBuckets || chart.Buckets[0] != first || chart.Buckets[59].MedianMS != 595_500 {
			t.Errorf("%d runs in %+v", runs, chart.Buckets)
		}
		if *chart.Trend != (durationTrend{Runs: 150, FirstMedianMS: 75_500, LastMedianMS: 525_500, Significant: true}) {
			t.Errorf("the trend is %+v", chart.Trend)
		}
		if !chart.Archived || !chart.Earlier.IsZero() || !slices.Equal(chart.Notes, history.gaps) {
			t.Errorf("archived: %v, earlier: %v, notes: %q", chart.Archived, chart.Earlier, chart.Notes)
		}
		for until, want := range map[string]int{"00:12": 11, "00:13": 12} {
			chart, runs = b.chart("since=1999-01-01T00:01:00Z&until=1999-01-01T" + until + ":00Z")
			if runs != want || (chart.Trend != nil) != (want == 4*minTrendRuns) {
				t.Errorf("until %s: %d runs, trend %+v", until, runs, chart.Trend)
			}
		}
	})
}

func TestDurationsSeparateFailures(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		runs := slowingRuns(7)
		ended := runs[0].Ended
		for i, kind := range []core.OutcomeKind{core.Lost, core.Cancelled, core.SkippedOverlap, core.TimedOut, core.TimedOut, core.Failed, core.Succeeded} {
			runs[i].Kind = kind
			runs[i].Started = ended.Add(-time.Duration(7-i) * time.Second)
			runs[i].Ended = ended
		}
		runs[3].Started = time.Time{} // the deadline passed before the run started
		chart, _ := newFixture(t, Options{Archive: &fakeHistory{outcomes: runs}}).chart("")
		want := durationBucket{From: ended, To: ended, Succeeded: 1, MedianMS: 1000, MaxMS: 1000, Failed: 2, FailedMaxMS: 3000}
		if !slices.Equal(chart.Buckets, []durationBucket{want}) {
			t.Errorf("the buckets are %+v", chart.Buckets)
		}
	})
}

func TestDurationsStopAtTheLimit(t *testing.T) {
	t.Parallel()
	all := slowingRuns(maxChartOutcomes + 1)
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{Archive: &fakeHistory{outcomes: all}})
		chart, runs := b.chart("")
		want := "the runs before 1999-01-01T00:02:00Z are not included, because a chart covers at most 50000 outcomes"
		if runs != maxChartOutcomes || !slices.Equal(chart.Notes, []string{want}) {
			t.Errorf("%d runs, notes: %q", runs, chart.Notes)
		}
		earlier := chart.Earlier.Format(time.RFC3339Nano)
		for query, want := range map[string]int{"until=" + earlier: 1, "since=" + earlier: maxChartOutcomes} {
			chart, runs = b.chart(query)
			if runs != want || len(chart.Notes) > 0 || !chart.Earlier.IsZero() {
				t.Errorf("%s: %d runs, notes: %q", query, runs, chart.Notes)
			}
		}
	})
}

func TestDurationsUseTheStore(t *testing.T) {
	t.Parallel()
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, c := range map[string]struct {
		history  archive.Reader
		archived bool
		runs     int
		note     string
	}{
		"no reader":    {nil, false, 2, ""},
		"no archive":   {&fakeHistory{absent: archive.ErrNoArchive}, false, 2, ""},
		"not uploaded": {&fakeHistory{outcomes: slowingRuns(3)}, true, 5, ""},
		"failing":      {&fakeHistory{absent: errors.New("denied")}, true, 2, "the archived runs are missing, because the archive cannot be read: denied"},
		"slow": {
			&fakeHistory{outcomes: slowingRuns(3), after: hang}, true, 5,
			"the runs before 1999-01-01T00:01:00Z are not included, because reading the archive took more than 5s",
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			chart, runs := withStoredRuns(t, c.history).chart("")
			if chart.Archived != c.archived || runs != c.runs || strings.Join(chart.Notes, "\n") != c.note {
				t.Errorf("%s: %d runs in %+v", name, runs, chart)
			}
		})
	}
}

func TestDurationsCountEachRunOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		history := &fakeHistory{}
		b := withStoredRuns(t, history)
		job, err := b.s.Job(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		history.outcomes = job.Recent[1:]
		_, runs := b.chart("")
		if runs != 2 {
			t.Errorf("the chart has %d runs", runs)
		}
	})
}

func TestDurationsLimitTheReaders(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var readers atomic.Int32
		b := withStoredRuns(t, &fakeHistory{after: func(ctx context.Context) error {
			readers.Add(1)
			<-ctx.Done()
			return ctx.Err()
		}})
		var requests sync.WaitGroup
		for range maxChartReaders + 1 {
			requests.Go(func() {
				chart, runs := b.chart("")
				if runs != 2 || len(chart.Notes) != 1 {
					t.Errorf("%d runs, notes: %q", runs, chart.Notes)
				}
			})
		}
		synctest.Wait()
		if readers.Load() != maxChartReaders {
			t.Errorf("%d requests read the archive", readers.Load())
		}
		requests.Wait()
	})
}

func TestDurationsRejectBadRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := withStoredRuns(t, &fakeHistory{})
		for path, want := range map[string]int{
			"none/durations":          http.StatusNotFound,
			"a/durations?since=today": http.StatusUnprocessableEntity,
			"a/durations?since=2000-01-01T00:00:00Z&until=2000-01-01T00:00:00Z": http.StatusUnprocessableEntity,
		} {
			w := b.send("GET", "/api/v1/jobs/"+path, "")
			if w.Code != want {
				t.Errorf("%s: %d %s", path, w.Code, w.Body)
			}
		}
	})
}

func TestNoiseIsNoTrend(t *testing.T) {
	noisy := []int64{900, 100, 800, 700, 200, 850, 600}
	if differ(noisy, []int64{300, 150, 880, 250, 400, 120, 500}) || differ(noisy, slices.Clone(noisy)) {
		t.Error("overlapping durations differ")
	}
	if !differ(noisy, []int64{1000, 1100, 950, 1300, 990, 1200, 1010}) {
		t.Error("durations that are all longer do not differ")
	}
}
