package web

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/metrics"
)

// TestBothSourcesGiveTheSameSeries compares a collector that uses the snapshots of a Handler with one that reads its own.
func TestBothSourcesGiveTheSameSeries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, err := core.New(memory.New(), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = s.Enqueue(t.Context(), core.Task{Handler: "mail"})
		if err := errors.Join(err, s.Put(t.Context(), core.Job{ID: "report", Schedule: core.Every(time.Minute)})); err != nil {
			t.Fatal(err)
		}
		full, light := metrics.New(), metrics.New().Of(s)
		Handler(s, &Options{Metrics: full, Check: health.CheckOf(s.Store())})
		full.JobLabel, light.JobLabel = true, true
		retry := core.Event{Kind: core.EventRetry, Handler: "mail"}
		full.Observe(retry)
		light.Observe(retry)

		scrape := func(c prometheus.Collector) string {
			registry, response := prometheus.NewPedanticRegistry(), httptest.NewRecorder()
			registry.MustRegister(c)
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", http.NoBody))
			return response.Body.String()
		}
		for range 2 { // without a pod, the job and the task become problems
			if got, want := scrape(light), scrape(full); got != want || !strings.Contains(got, `belfry_job_failing{belfry_job="report"}`) {
				t.Fatalf("got\n%s\nwant\n%s", got, want)
			}
			time.Sleep(10 * time.Minute)
		}
	})
}
