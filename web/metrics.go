package web

import (
	"context"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/belfry-io/belfry/core"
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
type Metrics struct {
	// If JobLabel is true, the collector reports per-job metrics, whose names start with
	// "belfry_job_". Each job adds at most three time series, so do not set JobLabel if there are
	// many thousands of jobs. With more than [core.MaxSurvey] jobs, only the jobs in a
	// [core.Survey] have these series.
	//
	// The label that holds the job ID is named "belfry_job", because Prometheus reserves the name
	// "job".
	JobLabel bool

	snapshots atomic.Pointer[snapshotCache]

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

// NewMetrics returns a new collector. The collector reports cluster-wide gauges only after you
// connect it to a scheduler. To connect it, call [Metrics.Of], or pass it to [Handler] in
// [Options.Metrics].
func NewMetrics() *Metrics {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("belfry_"+name, help, labels, nil)
	}
	delays := []float64{.001, .005, .01, .05, .1, .5, 1, 10, 60, 600, 3600}
	return &Metrics{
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

// Of connects the collector to a scheduler and returns the collector. The scheduler supplies the
// values of the cluster-wide gauges. You do not need to call Of if you pass the collector to
// [Handler].
func (m *Metrics) Of(s *core.Scheduler) *Metrics {
	m.snapshots.CompareAndSwap(nil, newSnapshotCache(newQueueCache(s), health.CheckOf(s.Store())))
	return m
}

// Observe updates the pod's counters and histograms from an event. Call it from
// [core.Options.OnEvent]. Observe does not log the event; see [Metrics] for how to do both.
func (m *Metrics) Observe(ev core.Event) {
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
func (m *Metrics) label(handler string) string {
	handler, _, _ = strings.Cut(handler, taskMark)   // the events of a deleted task may carry its ID instead of its handler
	handler = strings.ToValidUTF8(handler, "\uFFFD") // the Prometheus client panics on an invalid label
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

func (m *Metrics) createSeries(handler string) {
	m.retries.WithLabelValues(handler)
	m.took.WithLabelValues(handler)
	for _, kind := range []core.OutcomeKind{
		core.Succeeded, core.Failed, core.TimedOut, core.Cancelled, core.Lost, core.SkippedMisfire, core.SkippedOverlap,
	} {
		m.ended.WithLabelValues(handler, kind.String())
	}
}

// Describe implements [prometheus.Collector].
func (m *Metrics) Describe(c chan<- *prometheus.Desc) {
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

// scrapeTimeout limits how long a scrape waits for the store. It is below Prometheus's default
// timeout of ten seconds.
const scrapeTimeout = 8 * time.Second

// Collect implements [prometheus.Collector]. It omits the cluster-wide gauges while the store is
// unreachable.
func (m *Metrics) Collect(c chan<- prometheus.Metric) {
	if f := m.snapshots.Load(); f != nil {
		m.collectStore(f, c)
	}
	for _, v := range m.local() {
		v.Collect(c)
	}
}

// local returns the metrics that count this pod's events.
func (m *Metrics) local() []prometheus.Collector {
	return []prometheus.Collector{m.ended, m.retries, m.took, m.delay, m.dispatch}
}

// declare initializes the series of the given handlers to zero. Otherwise PromQL's increase() would
// miss the first event, because the series would first appear with the value 1.
func (m *Metrics) declare(handlers []string) {
	for _, name := range handlers {
		m.label(name)
	}
}

func (m *Metrics) collectStore(f *snapshotCache, c chan<- prometheus.Metric) {
	own := f.s.Handlers()
	m.declare(own)
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout) //nolint:forbidigo // Collect has no context parameter
	defer cancel()
	var members sync.WaitGroup // without a quorum, the snapshot takes the whole timeout
	defer members.Wait()
	members.Go(func() { m.raft.collect(ctx, f.s.Store(), c) })

	x, err := f.get(ctx)
	if err != nil {
		onlySlow := ctx.Err() != nil && responds(ctx, f.s)
		sendGauge(c, m.up, oneIf(onlySlow))
		if !onlySlow {
			m.collectProblems([]health.Problem{health.Outage(err)}, c)
		}
		return
	}
	sendGauge(c, m.up, 1)
	m.collectCluster(x, c)
	m.collectProblems(x.problems, c)
	if queues, err := f.queues.all(ctx); err == nil { // the snapshot's reading is older in a cluster with many jobs
		m.queues.collect(c, queues, x.clock())
	}
	m.collectSpace(ctx, f.s, c)
	if len(own) > 0 { // a pod also records lost and skipped runs of its peers' handlers
		for i := range x.Pods {
			m.declare(x.Pods[i].Handlers)
		}
	}
}

func (m *Metrics) collectCluster(x *snapshot, c chan<- prometheus.Metric) {
	jobs, pods := x.states(), map[string]int{}
	var running, stuck, slots int
	for _, p := range podResponses(x) {
		if pods[p.State]++; p.State != podSilent {
			running += p.Running
			stuck += p.Stuck
			slots += p.Slots
		}
	}
	for _, state := range health.JobStates() {
		sendGauge(c, m.jobs, float64(jobs[state]), state)
	}
	for _, state := range podStates() {
		sendGauge(c, m.pods, float64(pods[state]), state)
	}
	sendGauge(c, m.running, float64(running))
	sendGauge(c, m.stuck, float64(stuck))
	sendGauge(c, m.slots, float64(slots))
	sendGauge(c, m.failedTasks, float64(x.FailedTasks))
	sendGauge(c, m.overdueTasks, float64(x.overdueTaskCount()))
	sendGauge(c, m.censusAge, x.censusAge())
	for _, p := range health.ArchiveProblems(x.Pods, x.Now) {
		sendGauge(c, m.archiveFailing, float64(len(p.Pods)), p.Kind)
	}
	if m.JobLabel {
		m.collectJobs(x, c)
	}
}

func (m *Metrics) collectProblems(problems []health.Problem, c chan<- prometheus.Metric) {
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
func (m *Metrics) collectSpace(ctx context.Context, s *core.Scheduler, c chan<- prometheus.Metric) {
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

// censusAge returns the age of the job counts in seconds.
func (x *snapshot) censusAge() float64 {
	switch {
	case x.Survey.Census == nil:
		return 0
	case x.Survey.Census.Counted.IsZero():
		return math.Inf(1)
	}
	return x.Now.Sub(x.Survey.Census.Counted).Seconds()
}

// collectJobs reports the per-job series. They come from the store, so they survive pod restarts.
func (m *Metrics) collectJobs(x *snapshot, c chan<- prometheus.Metric) {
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

// handler serves these metrics together with the Go runtime and process metrics.
func (m *Metrics) handler() http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(m, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{MaxRequestsInFlight: 4})
}
