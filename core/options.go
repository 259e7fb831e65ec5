package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/shutdown"
)

// Options configures a [Scheduler]. The zero value of each field selects its default.
type Options struct {
	Name        string        // pod name shown in logs and listings; default: the host name
	Version     string        // version of your program, shown next to Name; default: none
	Concurrency int           // maximum number of concurrent handlers, apart from those that receive notifications; 1 to 100,000; default: 256
	Queues      []string      // queues whose jobs this pod runs; default: only "default"
	SessionTTL  time.Duration // time without heartbeats after which other pods take over, 1s to 10m; default: 10s
	Drain       time.Duration // how long Run waits for handlers at shutdown; default: 30s; negative means no wait; see [Scheduler.Run] for the total

	Labels map[string]string // up to 32 pod labels, which [jobtype.Job.EveryPod] can select

	// Standby prepares a store without jobs for a migration or a restore. Jobs that are stored in
	// the meantime do not run until their counterparts have arrived, so they cannot run in two
	// stores at once. Standby has no effect on a store that has jobs or has taken part in a
	// migration.
	Standby bool

	// OpenOutput is an optional function that returns a writer for the whole output of an attempt.
	// The pod calls it when the handler first writes to [Run.Output], and closes the writer when
	// the handler returns. The writer must not block, and its errors are ignored. Package archive
	// provides an implementation.
	OpenOutput func(Run) io.WriteCloser

	// OnEnqueue is an optional function that is called once at the start of each [Scheduler.Enqueue]
	// and [Scheduler.EnqueueAll]. It may change the elements of tasks, but must copy a map before it
	// changes that map. If done is not nil, it receives the results. Package tracing provides an
	// implementation.
	OnEnqueue func(ctx context.Context, tasks []Task) (done func([]EnqueueResult))

	// OnEvent receives events one at a time and in order. By default, each event is logged.
	//
	// A slow listener never delays the pod. Its events wait in memory, up to about 64 MiB. Once half of
	// that is used, the pod drops routine events such as starts and successes, and at the limit it drops
	// all. It also drops those that remain at the end of the shutdown. The pod logs a warning about
	// dropped events, and reports them to the listener in an [EventDropped]. Use a [Middleware] for
	// slow work that must happen for each attempt.
	OnEvent func(Event)

	Middleware []Middleware
	Logger     *slog.Logger     // default: slog.Default()
	LogEvents  bool             // log the events even if OnEvent is set
	Adopt      bool             // start a new epoch automatically if the store was emptied or rolled back; default: stop claiming until "belfry adopt"
	Now        func() time.Time // the pod's wall clock, for testing clock skew; default: time.Now

	// ReservedWorkers is the part of Concurrency that tasks cannot use. A job that can start gets the
	// next free worker, so a reserve is needed only if long tasks can occupy all workers.
	ReservedWorkers int

	// QueueWeights divides the workers between the queues that have waiting tasks. A weight is 1 to
	// 1,000, and the default is 1. A queue can use the workers that the others do not need.
	QueueWeights map[string]int

	// QueueLimits is the maximum number of workers that the tasks of a queue can use on this pod.
	QueueLimits map[string]int

	// QueueMaxWaits is how long a task of each queue may wait for a worker before belfry reports a
	// problem. A wait is at least five seconds. It does not affect scheduling.
	QueueMaxWaits map[string]time.Duration
}

// withDefaults fills in the defaults and validates the result.
func (o Options) withDefaults() (Options, error) {
	if o.Name == "" {
		o.Name, _ = os.Hostname()
	}
	o.Name = cmp.Or(o.Name, "pod")
	o.Concurrency = cmp.Or(o.Concurrency, 256)
	if len(o.Queues) == 0 {
		o.Queues = []string{DefaultQueue}
	}
	o.Queues = slices.Compact(slices.Sorted(slices.Values(o.Queues)))
	o.SessionTTL = cmp.Or(o.SessionTTL, 10*time.Second)
	o.Drain = cmp.Or(o.Drain, shutdown.DefaultDrain)
	if o.Logger == nil && o.OnEvent == nil {
		o.Logger = slog.Default()
	}

	var c validate.Errors
	if len(o.Name) > validate.MaxID || strings.ContainsFunc(o.Name, func(r rune) bool { return r < ' ' }) {
		c.Field("name", "the name is too long or has control characters", fmt.Sprintf("use at most %d printable bytes", validate.MaxID))
	}
	c.Within("concurrency", o.Concurrency, 1, 100_000)
	c.Between("session_ttl", o.SessionTTL, time.Second, step.MaxSessionTTL)
	if o.Drain > 0 {
		c.Between("drain", o.Drain, 0, math.MaxInt64)
	}
	for _, q := range o.Queues {
		c.Name("queues", q, validate.MaxName)
	}
	c.Labels("labels", o.Labels)
	if o.ReservedWorkers != 0 {
		c.Within("reserved_workers", o.ReservedWorkers, 0, o.Concurrency-1)
	}
	o.checkPerQueue(&c, "queue_weights", o.QueueWeights, 1000)
	o.checkPerQueue(&c, "queue_limits", o.QueueLimits, 100_000)
	o.checkMaxWaits(&c)
	o.QueueMaxWaits = maps.Clone(o.QueueMaxWaits)
	o.QueueWeights = maps.Clone(o.QueueWeights)
	o.QueueLimits = maps.Clone(o.QueueLimits)
	return o, errors.Join(c...)
}

// checkPerQueue validates a setting that has a number for some of the pod's queues.
func (o Options) checkPerQueue(c *validate.Errors, field string, values map[string]int, most int) {
	for _, queue := range slices.Sorted(maps.Keys(values)) {
		o.checkServed(c, field, queue)
		c.Within(field+"."+queue, values[queue], 1, most)
	}
}

func (o Options) checkMaxWaits(c *validate.Errors) {
	const field = "queue_max_waits"
	for _, queue := range slices.Sorted(maps.Keys(o.QueueMaxWaits)) {
		o.checkServed(c, field, queue)
		if wait := o.QueueMaxWaits[queue]; wait < OverdueAfter {
			c.Field(field+"."+queue, fmt.Sprintf("%v is too short", wait), fmt.Sprintf("use at least %v", OverdueAfter))
		}
	}
}

func (o Options) checkServed(c *validate.Errors, field, queue string) {
	if !slices.Contains(o.Queues, queue) {
		c.Field(field, fmt.Sprintf("the pod does not serve the queue %q", queue), "add it to the pod's queues, or remove the setting")
	}
}

// OverdueAfter is how long due work may stay unclaimed before it is overdue. Its five seconds allow for
// a slow store and for recovery from a recent fault.
const OverdueAfter = fleet.OverdueAfter

// forPod returns the options that a pod uses.
func (o *Options) forPod() *pod.Options {
	return &pod.Options{
		Name:        o.Name,
		Version:     o.Version,
		Concurrency: o.Concurrency,
		Queues:      o.Queues,
		SessionTTL:  o.SessionTTL,
		Drain:       o.Drain,
		Labels:      o.Labels,
		Logger:      o.Logger,
		Adopt:       o.Adopt,

		ReservedWorkers: o.ReservedWorkers,
		QueueWeights:    o.QueueWeights,
		QueueLimits:     o.QueueLimits,
	}
}
