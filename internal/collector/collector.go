package collector

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/clusterwatch"
	"github.com/belfry-io/belfry/internal/health"
)

// A Collector has the metrics of a pod and its cluster.
type Collector struct {
	source atomic.Pointer[source]

	mu       sync.Mutex
	handlers map[string]bool // handlers that have their own label value
	other    sync.Once       // creates the series that the remaining handlers share

	ended    *prometheus.CounterVec
	retries  *prometheus.CounterVec
	took     *prometheus.HistogramVec
	delay    prometheus.Histogram
	dispatch prometheus.Histogram

	jobs, pods, running, stuck, slots, up, success, failing, failures, failedTasks, overdueTasks, censusAge *prometheus.Desc

	storeUsed, storeLimit, storeLow *prometheus.Desc

	archiveFailing, problems *prometheus.Desc

	queues queueGauges
	raft   raftGauges
}

// maxHandlers limits the cardinality of the handler label. Further handlers share the value
// "other".
const maxHandlers = 100

// A Handle refers to a Collector. An exported type embeds it to share the Collector with other packages
// of this module, without exporting its methods.
type Handle struct{ collector *Collector }

func (h Handle) get() *Collector { return h.collector }

// Of returns the Collector of a value that embeds a [Handle].
func Of(h interface{ get() *Collector }) *Collector { return h.get() }

// New returns a collector that has no cluster-wide gauges until [Collector.Connect] is called.
func New() Handle { return Handle{newCollector()} }

func newCollector() *Collector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("belfry_"+name, help, labels, nil)
	}
	delays := []float64{.001, .005, .01, .05, .1, .5, 1, 10, 60, 600, 3600}
	return &Collector{
		handlers: map[string]bool{},
		ended: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "belfry_fire_times_total", Help: "Number of fire times whose outcome this pod recorded.",
		}, []string{"handler", "outcome"}),
		retries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "belfry_retries_total", Help: "Number of attempts on this pod for which a retry was scheduled.",
		}, []string{"handler"}),
		took: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "belfry_run_duration_seconds", Help: "Duration of runs on this pod, in seconds.",
			Buckets: []float64{.01, .05, .1, .5, 1, 5, 10, 60, 300, 1800, 10800},
		}, []string{"handler"}),
		delay: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "belfry_start_delay_seconds", Help: "Time from a run's due time to its start on this pod, in seconds.",
			Buckets: delays,
		}),
		dispatch: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "belfry_dispatch_delay_seconds", Help: "Start delay in seconds, excluding time spent waiting for a concurrency group slot, a retry or the previous run.",
			Buckets: delays,
		}),
		jobs:     desc("jobs", "Number of jobs in the cluster, by state. Aggregate across pods with max.", "state"),
		pods:     desc("pods", "Number of pods in the cluster, by state. Aggregate across pods with max.", "state"),
		running:  desc("running", "Number of handlers currently running in the cluster. Aggregate across pods with max."),
		stuck:    desc("stuck_handlers", "Number of handlers in the cluster that ignore their cancellation. Aggregate across pods with max."),
		slots:    desc("slots", "Maximum number of handlers that the cluster can run concurrently. Aggregate across pods with max."),
		up:       desc("store_up", "Whether the store is responding (1) or not (0)."),
		success:  desc("job_last_success_timestamp_seconds", "Unix time of the job's last successful run.", "belfry_job"),
		failing:  desc("job_failing", "Whether the job is failing (1) or not (0). Aggregate across pods with max.", "belfry_job"),
		failures: desc("job_failures_total", "Number of the job's runs that failed or timed out. Aggregate across pods with max.", "belfry_job"),

		failedTasks:  desc("failed_tasks", "Number of failed tasks in the cluster, up to 10,000. Aggregate across pods with max."),
		overdueTasks: desc("overdue_tasks", "Number of tasks that are due and that no pod has claimed, up to about 1,000. Aggregate across pods with max."),
		censusAge:    desc("census_age_seconds", "Age of the counts in belfry_jobs, in seconds. It is 0 with at most 10,000 jobs, and +Inf until the first count has finished."),

		storeUsed:  desc("store_used_bytes", "Bytes in use in the store. Aggregate across pods with max."),
		storeLimit: desc("store_limit_bytes", "Bytes at which the store is full. Aggregate across pods with max."),
		storeLow:   desc("store_space_low", "Whether the store is full or nearly full (1) or not (0). Aggregate across pods with max."),

		archiveFailing: desc("archive_failing_pods", "Number of pods that have a problem with their archive. Aggregate across pods with max.", "problem"),

		problems: desc("problems", "Number of problems in the cluster, as belfry doctor reports them. Aggregate across pods with max.", "kind", "severity"),

		queues: newQueueGauges(),
		raft:   newRaftGauges(),
	}
}

// Observe updates the pod's counters and histograms from an event.
func (m *Collector) Observe(ev core.Event) {
	switch ev.Kind { //nolint:exhaustive // other events have no metrics
	case core.EventEnded, core.EventSkipped:
		handler := m.label(ev.Handler)
		m.ended.WithLabelValues(handler, ev.Outcome.Kind.String()).Add(float64(max(ev.Outcome.Count, 1)))
		if !ev.Outcome.Started.IsZero() {
			m.took.WithLabelValues(handler).Observe(ev.Took.Seconds())
		}
	case core.EventRetry:
		if !ev.Tried.Snoozed {
			m.retries.WithLabelValues(m.label(ev.Handler)).Inc()
		}
	case core.EventStarted:
		m.delay.Observe(max(0, ev.Late.Seconds()))
		m.dispatch.Observe(max(0, (ev.Late - ev.Waited).Seconds()))
	}
}

// label returns a handler's label value, and creates all series of a new value.
func (m *Collector) label(handler string) string {
	handler, _, _ = strings.Cut(handler, jobfield.TaskMark) // the events of a deleted task may carry its ID instead of its handler
	handler = strings.ToValidUTF8(handler, "\uFFFD")        // the Prometheus client panics on an invalid label
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.handlers[handler]:
	case len(m.handlers) >= maxHandlers || handler == "":
		handler = "other"
		m.other.Do(func() { m.createSeries(handler) })
	default:
		m.handlers[handler] = true
		m.createSeries(handler)
	}
	return handler
}

func (m *Collector) createSeries(handler string) {
	m.retries.WithLabelValues(handler)
	m.took.WithLabelValues(handler)
	for _, kind := range []core.OutcomeKind{
		core.Succeeded, core.Failed, core.TimedOut, core.Cancelled, core.Lost, core.SkippedMisfire, core.SkippedOverlap,
	} {
		m.ended.WithLabelValues(handler, kind.String())
	}
}

// Describe implements [prometheus.Collector].
func (m *Collector) Describe(c chan<- *prometheus.Desc) {
	for _, v := range m.local() {
		v.Describe(c)
	}
	for _, d := range []*prometheus.Desc{
		m.jobs, m.pods, m.running, m.stuck, m.slots, m.up, m.success, m.failing, m.failures, m.failedTasks, m.overdueTasks, m.censusAge,
		m.storeUsed, m.storeLimit, m.storeLow, m.archiveFailing, m.problems,
	} {
		c <- d
	}
	m.queues.describe(c)
	m.raft.describe(c)
}

// ScrapeTimeout limits how long a scrape waits for the store. It is below Prometheus's default
// timeout of ten seconds.
const ScrapeTimeout = 8 * time.Second

// Options configures one scrape.
type Options struct {
	PerJob  bool          // include the series of each job
	Timeout time.Duration // 0 means ScrapeTimeout
}

// Collect sends all metrics. It omits the cluster-wide gauges while the store is unreachable.
func (m *Collector) Collect(c chan<- prometheus.Metric, opts Options) {
	if from := m.source.Load(); from != nil {
		m.collectStore(from, c, opts)
	}
	for _, v := range m.local() {
		v.Collect(c)
	}
}

// OnlyOutage returns a collector that reports nothing but that the store is down.
func (m *Collector) OnlyOutage() prometheus.Collector {
	return prometheus.CollectorFunc(func(c chan<- prometheus.Metric) { sendGauge(c, m.up, 0) })
}

// local returns the metrics that count this pod's events.
func (m *Collector) local() []prometheus.Collector {
	return []prometheus.Collector{m.ended, m.retries, m.took, m.delay, m.dispatch}
}

// declare initializes the series of the given handlers to zero. Otherwise PromQL's increase() would
// miss the first event, because the series would first appear with the value 1.
func (m *Collector) declare(handlers []string) {
	for _, name := range handlers {
		m.label(name)
	}
}

func (m *Collector) collectStore(from *source, c chan<- prometheus.Metric, opts Options) {
	s := from.reader.Client
	own := s.Handlers()
	m.declare(own)
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(opts.Timeout, ScrapeTimeout)) //nolint:forbidigo // Collect has no context parameter
	defer cancel()
	var members sync.WaitGroup // without a quorum, the snapshot takes the whole timeout
	defer members.Wait()
	members.Go(func() { m.raft.collect(ctx, s.Store(), c) })

	x, err := from.snapshot(ctx)
	if err != nil {
		onlySlow := ctx.Err() != nil && clusterwatch.Responds(ctx, s.Scheduler)
		sendGauge(c, m.up, oneIf(onlySlow))
		if !onlySlow {
			m.collectProblems([]health.Problem{health.Outage(err)}, c)
		}
		return
	}
	sendGauge(c, m.up, 1)
	m.collectCluster(x, c)
	if opts.PerJob {
		m.collectJobs(x, c)
	}
	m.collectProblems(x.Found, c)
	if queues, err := from.reader.Queues(ctx); err == nil { // the snapshot's reading is older in a cluster with many jobs
		m.queues.collect(c, queues, x.Now.Add(time.Since(x.Began)))
	}
	m.collectSpace(ctx, s, c)
	if len(own) > 0 { // a pod also records lost and skipped runs of its peers' handlers
		for i := range x.Pods {
			m.declare(x.Pods[i].Handlers)
		}
	}
}

func (m *Collector) collectCluster(x *Snapshot, c chan<- prometheus.Metric) {
	jobs, pods := x.CountStates(x.Healths), map[string]int{}
	var running, stuck, slots int
	for i := range x.Pods {
		p := &x.Pods[i]
		state := health.PodStateName(p, x.Now)
		pods[state]++
		if state != health.SilentPodState {
			running += p.Running
			stuck += p.Stuck
			slots += p.Slots
		}
	}
	for _, state := range health.JobStates() {
		sendGauge(c, m.jobs, float64(jobs[state]), state)
	}
	for _, state := range health.PodStateNames() {
		sendGauge(c, m.pods, float64(pods[state]), state)
	}
	sendGauge(c, m.running, float64(running))
	sendGauge(c, m.stuck, float64(stuck))
	sendGauge(c, m.slots, float64(slots))
	sendGauge(c, m.failedTasks, float64(x.FailedTasks))
	sendGauge(c, m.overdueTasks, float64(x.OverdueTaskCount()))
	sendGauge(c, m.censusAge, x.censusAge())
	for _, p := range health.ArchiveProblems(x.Pods, x.Now) {
		sendGauge(c, m.archiveFailing, float64(len(p.Pods)), p.Kind)
	}
}

func (m *Collector) collectProblems(problems []health.Problem, c chan<- prometheus.Metric) {
	counts := map[health.Severity]map[health.Kind]int{health.Severe: {}, health.Notice: {}}
	for i := range problems {
		p := &problems[i]
		counts[p.Severity][p.Kind] += p.Weight()
	}
	for severity, byKind := range counts {
		for _, kind := range health.Kinds() {
			sendGauge(c, m.problems, float64(byKind[kind]), string(kind), string(severity))
		}
	}
}

// spaceTimeout limits how long a scrape waits for the store's free space.
const spaceTimeout = 2 * time.Second

// collectSpace reports how full the store is, if the store has a known limit.
func (m *Collector) collectSpace(ctx context.Context, s *admin.Client, c chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(ctx, spaceTimeout)
	defer cancel()
	space, err := s.Space(ctx)
	if err != nil || space.Limit == 0 {
		return
	}
	sendGauge(c, m.storeUsed, float64(space.Used))
	sendGauge(c, m.storeLimit, float64(space.Limit))
	sendGauge(c, m.storeLow, oneIf(space.Low))
}

// collectJobs reports the per-job series. They come from the store, so they survive pod restarts.
func (m *Collector) collectJobs(x *Snapshot, c chan<- prometheus.Metric) {
	for i := range x.Jobs {
		j := &x.Jobs[i]
		sendGauge(c, m.failing, oneIf(health.IsFailing(j)), j.ID)
		// Lost runs are not included. Their count can decrease, which Prometheus would treat as a
		// counter reset.
		c <- prometheus.MustNewConstMetric(m.failures, prometheus.CounterValue, float64(j.Counts.Failed+j.Counts.TimedOut), j.ID)
		if !j.LastSuccess.IsZero() {
			sendGauge(c, m.success, float64(j.LastSuccess.UnixMilli())/1000, j.ID)
		}
	}
}

func oneIf(condition bool) float64 { //nolint:revive // converts a flag to a gauge value
	if condition {
		return 1
	}
	return 0
}

func sendGauge(c chan<- prometheus.Metric, d *prometheus.Desc, v float64, labels ...string) {
	c <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}
