// Package metrics exports the Prometheus metrics of a pod and its cluster. Register a [Collector] with
// Prometheus, or let package web serve it through web.Options.Metrics.
package metrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/collector"
	"github.com/belfry-io/belfry/internal/health"
)

// A Collector is a [prometheus.Collector] for a pod and its cluster. All pods report the same values for
// the cluster-wide gauges, so aggregate those with the PromQL operator "max".
type Collector struct {
	handle

	// JobLabel adds up to three series for each job, whose names start with "belfry_job_". Do not set it if
	// there are many thousands of jobs. With more than [admin.MaxSurvey] jobs, only the jobs in a
	// [admin.Survey] have these series.
	//
	// The label that holds the job ID is named "belfry_job", because Prometheus reserves the name "job".
	JobLabel bool
}

// handle keeps the name of the embedded field unexported.
type handle = collector.Handle

// New returns a collector. It needs the pod's events through [Collector.Observe], and its scheduler through
// [Collector.Of].
func New() *Collector { return &Collector{handle: collector.New()} }

// Of connects the collector to the scheduler that supplies the cluster-wide gauges, and returns the collector.
// A collector that you pass to web.Handler does not need this call.
func (m *Collector) Of(s *core.Scheduler) *Collector {
	reader := clusterwatch.NewReader(admin.New(s), health.CheckOf(s.Store()))
	read := func(ctx context.Context) (*collector.Snapshot, error) { return readSnapshot(ctx, reader) }
	collector.Of(m).Connect(reader, clusterwatch.NewCache(read, clusterwatch.ReuseTime).Get)
	return m
}

func readSnapshot(ctx context.Context, reader *clusterwatch.Reader) (*collector.Snapshot, error) {
	began := time.Now()
	survey, err := reader.Survey(ctx, admin.SurveyQuery{})
	if err != nil {
		return nil, err
	}
	cluster := health.NewCluster(survey)
	if err := reader.Complete(ctx, cluster); err != nil {
		return nil, err
	}
	return &collector.Snapshot{Cluster: cluster, Found: cluster.Problems(), Healths: cluster.JobHealths(), Began: began}, nil
}

// Observe updates the pod's counters and histograms from an event. Call it from
// [core.Options.OnEvent]. Observe does not log the event.
func (m *Collector) Observe(ev core.Event) { collector.Of(m).Observe(ev) }

// Describe implements [prometheus.Collector].
func (m *Collector) Describe(c chan<- *prometheus.Desc) { collector.Of(m).Describe(c) }

// Collect implements [prometheus.Collector]. It omits the cluster-wide gauges while the store is
// unreachable.
func (m *Collector) Collect(c chan<- prometheus.Metric) {
	collector.Of(m).Collect(c, collector.Options{PerJob: m.JobLabel})
}
