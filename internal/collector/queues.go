package collector

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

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

// OnlyQueues returns a collector with nothing but the gauges of the given queues.
func (m *Collector) OnlyQueues(queues []core.QueueStatus, now time.Time) prometheus.Collector {
	return prometheus.CollectorFunc(func(c chan<- prometheus.Metric) { m.queues.collect(c, queues, now) })
}
