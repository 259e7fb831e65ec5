package web

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/belfry-io/belfry/core"
)

const (
	// maxQueues limits the cardinality of the queue label. Further queues share the value otherQueues.
	maxQueues   = 100
	otherQueues = "other"
)

// A queueGauge is one series that every queue has.
type queueGauge struct {
	desc  *prometheus.Desc
	state []string // the value of the state label, if the metric has one
	value func(q *core.QueueStatus, now time.Time) float64
	peak  bool // queues that share a label report their maximum instead of their sum
}

// queueGauges are the metrics with a queue label.
type queueGauges []queueGauge

func newQueueGauges() queueGauges {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("belfry_queue_"+name, help+" Aggregate across pods with max.", append([]string{"queue"}, labels...), nil)
	}
	tasks := desc("tasks", "Number of tasks in the queue, by state.", "state")
	inState := func(state core.TaskState, count func(*core.QueueStatus) int) queueGauge {
		return queueGauge{desc: tasks, state: []string{state.String()}, value: func(q *core.QueueStatus, _ time.Time) float64 { return float64(count(q)) }}
	}
	return queueGauges{
		inState(core.TaskReady, func(q *core.QueueStatus) int { return q.Ready }),
		inState(core.TaskWaiting, func(q *core.QueueStatus) int { return q.Waiting }),
		inState(core.TaskRunning, func(q *core.QueueStatus) int { return q.Running }),
		inState(core.TaskScheduled, func(q *core.QueueStatus) int { return q.Scheduled }),
		inState(core.TaskRetrying, func(q *core.QueueStatus) int { return q.Retrying }),
		inState(core.TaskFailed, func(q *core.QueueStatus) int { return q.Failed }),
		{
			desc:  desc("runnable_tasks", "Number of tasks that could start now if workers were free."),
			value: func(q *core.QueueStatus, _ time.Time) float64 { return float64(q.Runnable) },
		},
		{desc: desc("unserved_tasks", "Number of due tasks whose handler no pod of the queue has."), value: unservedTasks},
		{desc: desc("oldest_ready_seconds", "Time for which the oldest runnable task has been due, in seconds."), value: oldestReady, peak: true},
		{
			desc:  desc("in_per_second", "Attempts that became due per second, over the last 10 seconds."),
			value: func(q *core.QueueStatus, _ time.Time) float64 { return q.In },
		},
		{
			desc:  desc("out_per_second", "Attempts that started per second, over the last 10 seconds."),
			value: func(q *core.QueueStatus, _ time.Time) float64 { return q.Out },
		},
		{
			desc:  desc("held", "Whether a maintenance hold covers the queue (1) or not (0)."),
			value: func(q *core.QueueStatus, _ time.Time) float64 { return oneIf(q.Held) }, peak: true,
		},
		{
			desc:  desc("lower_bound", "Whether the queue's counts are only lower bounds (1) or not (0)."),
			value: func(q *core.QueueStatus, _ time.Time) float64 { return oneIf(q.AtLeast) }, peak: true,
		},
	}
}

func unservedTasks(q *core.QueueStatus, _ time.Time) (n float64) {
	for _, u := range q.Unserved {
		n += float64(u.Tasks)
	}
	return n
}

func oldestReady(q *core.QueueStatus, now time.Time) float64 {
	if q.OldestReady.IsZero() {
		return 0
	}
	return max(0, now.Sub(q.OldestReady).Seconds())
}

func (gauges queueGauges) describe(c chan<- *prometheus.Desc) {
	for _, g := range gauges {
		c <- g.desc // a registry accepts repeated descriptors from one collector
	}
}

func (gauges queueGauges) collect(c chan<- prometheus.Metric, queues []core.QueueStatus, now time.Time) {
	for label, sharing := range byQueueLabel(queues) {
		for _, g := range gauges {
			total := 0.0
			for i := range sharing {
				if v := g.value(&sharing[i], now); g.peak {
					total = max(total, v)
				} else {
					total += v
				}
			}
			sendGauge(c, g.desc, total, append([]string{label}, g.state...)...)
		}
	}
}

// byQueueLabel groups the queues by their label value. The queues that a pod serves get their own
// value first, so that mistyped queue names do not displace them.
func byQueueLabel(queues []core.QueueStatus) map[string][]core.QueueStatus {
	queues = slices.Clone(queues)
	slices.SortStableFunc(queues, func(a, b core.QueueStatus) int { return cmp.Compare(min(b.Pods, 1), min(a.Pods, 1)) })
	groups := map[string][]core.QueueStatus{}
	for i := range queues {
		label := queues[i].Name
		if i >= maxQueues {
			label = otherQueues
		}
		groups[label] = append(groups[label], queues[i])
	}
	return groups
}

// serveMetrics passes a scrape to full if the user may view everything. Other users get only the gauges
// of their queues, because the remaining metrics count the runs of all teams.
func (a *api) serveMetrics(full http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		u := userOf(r.Context())
		if u.access.AllowsAll(core.RoleViewer) {
			full.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), scrapeTimeout)
		defer cancel()
		queues, now, err := a.scopedQueues(ctx, u.access)
		if err != nil {
			writeError(w, err)
			return
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(prometheus.CollectorFunc(func(c chan<- prometheus.Metric) { a.opts.Metrics.queues.collect(c, queues, now) }))
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	}
}

// scopedQueues returns the queues that a scoped access may view, and the store's time.
func (a *api) scopedQueues(ctx context.Context, access core.Access) ([]core.QueueStatus, time.Time, error) {
	if !slices.ContainsFunc(access, func(g core.Grant) bool { return len(g.Queues) > 0 }) {
		return nil, time.Time{}, fmt.Errorf("%w: the token's scope names no queue; use a token with a queue, or without a scope", core.ErrForbidden)
	}
	queues, err := a.snapshots.all.queues.get(ctx, access)
	if err != nil {
		return nil, time.Time{}, err
	}
	now, err := a.s.Now(ctx)
	return queues, now, err
}
