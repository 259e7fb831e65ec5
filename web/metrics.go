package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/collector"
	"github.com/belfry-io/belfry/metrics"
)

// connectMetrics makes scrapes use the handler's snapshots, unless the collector is connected already.
func (a *api) connectMetrics() {
	cache := a.snapshots.all
	collector.Of(a.opts.Metrics).Connect(cache.reader, func(ctx context.Context) (*collector.Snapshot, error) {
		x, err := cache.get(ctx)
		if err != nil {
			return nil, err
		}
		return &collector.Snapshot{Cluster: x.Cluster, Found: x.problems, Healths: x.health, Began: x.read}, nil
	})
}

// timedMetrics is a collector with another limit on the wait for the store.
type timedMetrics struct {
	*metrics.Collector

	timeout time.Duration
}

func (m timedMetrics) Collect(c chan<- prometheus.Metric) {
	collector.Of(m.Collector).Collect(c, collector.Options{PerJob: m.JobLabel, Timeout: m.timeout})
}

// metricsHandler serves m together with the Go runtime and process metrics. A scrape waits for the store
// for at most timeout.
func metricsHandler(m *metrics.Collector, timeout time.Duration) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(timedMetrics{m, timeout}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{MaxRequestsInFlight: 4})
}

const pathMetrics = "/metrics"

// serveMetrics serves all metrics if the user may view everything. Other users get only the gauges of
// their queues, because the remaining metrics count the runs of all teams.
func (a *api) serveMetrics() http.HandlerFunc {
	usual := metricsHandler(a.opts.Metrics, collector.ScrapeTimeout)
	inOutage := metricsHandler(a.opts.Metrics, outageScrapeTimeout)
	return func(w http.ResponseWriter, r *http.Request) {
		u := userOf(r.Context())
		full, timeout := usual, collector.ScrapeTimeout
		if u.unconfirmed {
			full, timeout = inOutage, outageScrapeTimeout
		}
		if u.access.AllowsAll(admintype.RoleViewer) {
			full.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		scoped, err := a.scopedMetrics(ctx, u.access)
		if err != nil {
			writeError(w, err)
			return
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(scoped)
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	}
}

// scopedMetrics returns the gauges of the queues that a scoped access may view. While the store is
// down, it returns only the gauge that reports the outage.
func (a *api) scopedMetrics(ctx context.Context, access admin.Access) (prometheus.Collector, error) {
	queues, now, err := a.scopedQueues(ctx, access)
	switch {
	case err == nil:
		return collector.Of(a.opts.Metrics).OnlyQueues(queues, now), nil
	case errors.Is(err, core.ErrForbidden), clusterwatch.Responds(ctx, a.s.Scheduler):
		return nil, err
	}
	return collector.Of(a.opts.Metrics).OnlyOutage(), nil
}

// scopedQueues returns the queues that a scoped access may view, and the store's time.
func (a *api) scopedQueues(ctx context.Context, access admin.Access) ([]core.QueueStatus, time.Time, error) {
	if !slices.ContainsFunc(access, func(g admintype.Grant) bool { return len(g.Queues) > 0 }) {
		return nil, time.Time{}, fmt.Errorf("%w: the token's scope names no queue; use a token with a queue, or without a scope", core.ErrForbidden)
	}
	queues, err := a.snapshots.all.reader.Scoped(access).Queues(ctx)
	if err != nil {
		return nil, time.Time{}, err
	}
	now, err := a.s.Now(ctx)
	return queues, now, err
}
