package web

import (
	"context"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/metrics"
)

// sample scrapes the value of one series.
func (b *fixture) sample(series string) float64 {
	b.t.Helper()
	_, rest, _ := strings.Cut(b.send(http.MethodGet, "/metrics", "").Body.String(), "\n"+series+" ")
	text, _, _ := strings.Cut(rest, "\n")
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		b.t.Fatalf("there is no series %s", series)
	}
	return v
}

func TestCountersStartAtZero(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		for _, series := range []string{
			`belfry_fire_times_total{handler="bad",outcome="failed"}`, `belfry_fire_times_total{handler="work",outcome="lost"}`,
			`belfry_retries_total{handler="bad"}`, `belfry_run_duration_seconds_count{handler="slow"}`,
		} {
			if v := b.sample(series); v != 0 {
				t.Errorf("%s starts at %v", series, v)
			}
		}
	})
}

func TestLastSuccessSeriesSurvivesFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, start := newFixture(t, Options{}), time.Now()
		b.put(core.Job{ID: "job", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(1200 * time.Millisecond)
		b.put(core.Job{ID: "job", Handler: "bad", Schedule: core.Every(time.Second)})
		time.Sleep(30 * time.Second)
		fresh := metrics.New() // has seen no event, as after a restart
		fresh.JobLabel = true
		b.handler = Handler(b.s, &Options{Trust: everybody, Metrics: fresh})
		if at := b.sample(`belfry_job_last_success_timestamp_seconds{belfry_job="job"}`); int64(at) != start.Unix()+1 {
			t.Errorf("the last success is at %f, want %d", at, start.Unix()+1)
		}
		if n := b.sample(`belfry_job_failures_total{belfry_job="job"}`); n != 30 {
			t.Errorf("%v failures, want 30", n)
		}
	})
}

func TestLateAlertIgnoresPolicyWaits(t *testing.T) {
	rules, err := os.ReadFile("../deploy/prometheus/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	alerted := regexp.MustCompile(`BelfryLate\n.*\((\w+)_bucket`).FindStringSubmatch(string(rules))[1]
	for name, c := range map[string]struct {
		job   core.Job
		slots int
		late  float64
	}{
		"group":                 {core.Job{MaxRuns: 1, Group: "db", GroupLimit: 1}, 9, 0},
		"retry":                 {core.Job{MaxRuns: 1, Retry: core.Retry{Max: 1}}, 9, 0},
		"queue":                 {core.Job{MaxRuns: 2, Overlap: core.OverlapQueue}, 9, 0},
		"queue without history": {core.Job{MaxRuns: 2, Overlap: core.OverlapQueue, Keep: -1}, 9, 0},
		"full pod":              {core.Job{MaxRuns: 1, Misfire: core.Misfire{After: time.Minute}}, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				b := runTwoSlowJobs(t, c.job, c.slots)
				over10s := func(metric string) float64 { return b.sample(metric+"_count") - b.sample(metric+`_bucket{le="10"}`) }
				if waited, late := over10s("belfry_start_delay_seconds"), over10s(alerted); waited == 0 || late != c.late {
					t.Errorf("%v runs waited and %v count as late, want %v late", waited, late, c.late)
				}
			})
		})
	}
}

// runTwoSlowJobs runs two copies of job to their end. Each attempt times out after 20 seconds.
func runTwoSlowJobs(t *testing.T, job core.Job, slots int) *fixture {
	t.Helper()
	store, collector := memory.New(), metrics.New()
	t.Cleanup(func() { _ = store.Close() })
	s, err := core.New(store, &core.Options{Concurrency: slots, OnEvent: collector.Observe})
	if err != nil {
		t.Fatal(err)
	}
	b := &fixture{t: t, s: s, handler: Handler(s, &Options{Trust: everybody, Metrics: collector})}
	for _, id := range []string{"a", "b"} {
		s.Handle(id, func(ctx context.Context, _ core.Run) error { <-ctx.Done(); return ctx.Err() })
		job.ID, job.Schedule, job.Timeout = id, core.Every(5*time.Second), 20*time.Second
		b.put(job)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 70*time.Second)
	defer cancel()
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return b
}
