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
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/collector"
	"github.com/belfry-io/belfry/internal/health"
)

// Metrics is a [prometheus.Collector] for a pod and its cluster. The collector needs the pod's
// events. To deliver them, call [Metrics.Observe] from [core.Options.OnEvent]. OnEvent replaces
// the default logging, so call [core.Event.Log] as well.
//
// All pods report the same values for the cluster-wide gauges. Aggregate these gauges with the
// PromQL operator "max" rather than "sum".
//
// To serve the metrics from a [Handler], assign the collector to [Options.Metrics]. Alternatively,
// register the collector with Prometheus yourself:
//
//	m := web.NewMetrics()
//	s, err := core.New(store, &core.Options{Logger: logger, OnEvent: func(ev core.Event) {
//		m.Observe(ev)
//		ev.Log(logger)
//	}})
//	prometheus.MustRegister(m.Of(s))
//
// A program that needs no [Handler] can use package metrics, which has far fewer dependencies.
type Metrics struct {
	// If JobLabel is true, the collector reports per-job metrics, whose names start with
	// "belfry_job_". Each job adds at most three time series, so do not set JobLabel if there are
	// many thousands of jobs. With more than [core.MaxSurvey] jobs, only the jobs in a
	// [core.Survey] have these series.
	//
	// The label that holds the job ID is named "belfry_job", because Prometheus reserves the name
	// "job".
	JobLabel bool

	collector *collector.Collector
}

// NewMetrics returns a new collector. The collector reports cluster-wide gauges only after you
// connect it to a scheduler. To connect it, call [Metrics.Of], or pass it to [Handler] in
// [Options.Metrics].
func NewMetrics() *Metrics { return &Metrics{collector: collector.New()} }

// Of connects the collector to a scheduler and returns the collector. The scheduler supplies the
// values of the cluster-wide gauges. You do not need to call Of if you pass the collector to
// [Handler].
func (m *Metrics) Of(s *core.Scheduler) *Metrics {
	m.connect(newSnapshotCache(clusterwatch.NewReader(s, health.CheckOf(s.Store()))))
	return m
}

// connect makes scrapes use the given snapshots, unless the collector is connected already.
func (m *Metrics) connect(cache *snapshotCache) {
	m.collector.Connect(cache.reader, func(ctx context.Context) (*collector.Snapshot, error) {
		x, err := cache.get(ctx)
		if err != nil {
			return nil, err
		}
		return &collector.Snapshot{Cluster: x.Cluster, Found: x.problems, Healths: x.health, Began: x.read}, nil
	})
}

// Observe updates the pod's counters and histograms from an event. Call it from
// [core.Options.OnEvent]. Observe does not log the event; see [Metrics] for how to do both.
func (m *Metrics) Observe(ev core.Event) { m.collector.Observe(ev) }

// Describe implements [prometheus.Collector].
func (m *Metrics) Describe(c chan<- *prometheus.Desc) { m.collector.Describe(c) }

// Collect implements [prometheus.Collector]. It omits the cluster-wide gauges while the store is
// unreachable.
func (m *Metrics) Collect(c chan<- prometheus.Metric) {
	m.collector.Collect(c, collector.Options{PerJob: m.JobLabel})
}

// timedMetrics is a [Metrics] with another limit on the wait for the store.
type timedMetrics struct {
	*Metrics

	timeout time.Duration
}

func (m timedMetrics) Collect(c chan<- prometheus.Metric) {
	m.collector.Collect(c, collector.Options{PerJob: m.JobLabel, Timeout: m.timeout})
}

// handler serves these metrics together with the Go runtime and process metrics. A scrape waits for the
// store for at most timeout.
func (m *Metrics) handler(timeout time.Duration) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(timedMetrics{m, timeout}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{MaxRequestsInFlight: 4})
}

const pathMetrics = "/metrics"

// serveMetrics serves all metrics if the user may view everything. Other users get only the gauges of
// their queues, because the remaining metrics count the runs of all teams.
func (a *api) serveMetrics() http.HandlerFunc {
	usual := a.opts.Metrics.handler(collector.ScrapeTimeout)
	inOutage := a.opts.Metrics.handler(outageScrapeTimeout)
	return func(w http.ResponseWriter, r *http.Request) {
		u := userOf(r.Context())
		full, timeout := usual, collector.ScrapeTimeout
		if u.unconfirmed {
			full, timeout = inOutage, outageScrapeTimeout
		}
		if u.access.AllowsAll(core.RoleViewer) {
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
func (a *api) scopedMetrics(ctx context.Context, access core.Access) (prometheus.Collector, error) {
	queues, now, err := a.scopedQueues(ctx, access)
	switch {
	case err == nil:
		return a.opts.Metrics.collector.OnlyQueues(queues, now), nil
	case errors.Is(err, core.ErrForbidden), clusterwatch.Responds(ctx, a.s):
		return nil, err
	}
	return a.opts.Metrics.collector.OnlyOutage(), nil
}

// scopedQueues returns the queues that a scoped access may view, and the store's time.
func (a *api) scopedQueues(ctx context.Context, access core.Access) ([]core.QueueStatus, time.Time, error) {
	if !slices.ContainsFunc(access, func(g core.Grant) bool { return len(g.Queues) > 0 }) {
		return nil, time.Time{}, fmt.Errorf("%w: the token's scope names no queue; use a token with a queue, or without a scope", core.ErrForbidden)
	}
	queues, err := a.snapshots.all.reader.Scoped(access).Queues(ctx)
	if err != nil {
		return nil, time.Time{}, err
	}
	now, err := a.s.Now(ctx)
	return queues, now, err
}
