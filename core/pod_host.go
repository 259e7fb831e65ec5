package core

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/census"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/outbox"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A podHost connects a Scheduler to its pod during [Scheduler.Run]. It implements [pod.Host].
type podHost struct {
	scheduler  *Scheduler
	pod        *pod.Pod
	notifier   *report.Notifier
	census     *census.Maintainer
	auditAdded chan struct{}
	lockFreed  chan struct{}
	trends     atomic.Pointer[queueTrends]
}

func newPodHost(s *Scheduler, stripes int) *podHost {
	h := &podHost{
		scheduler:  s,
		notifier:   s.notifier,
		auditAdded: make(chan struct{}, 1),
		lockFreed:  make(chan struct{}, 1),
	}
	handlers := make(map[string]runner.Handler, len(s.handlers))
	for name, handler := range s.handlers {
		handlers[name] = s.adaptHandler(handler)
	}
	h.pod = pod.New(s.opts.forPod(), s.client, stripes, handlers, h)
	h.census = census.NewMaintainer(s.client, h.pod.Status(), stripes)
	return h
}

// run runs the pod until ctx ends.
func (h *podHost) run(ctx context.Context) error {
	h.scheduler.requests.Pod.Store(h.pod)
	defer h.scheduler.requests.Pod.Store(nil)

	// The duties of job sets end with ctx, because a draining pod must not apply its declarations.
	declarations := duty.NewRunner(ctx, h.pod.Status().Duty)
	defer declarations.Stop()
	h.scheduler.sets.maintain(declarations)

	return h.pod.Run(ctx)
}

// Duties returns the background work of the features in this package.
func (h *podHost) Duties() []duty.Duty {
	return []duty.Duty{
		h.census.Duty(), h.auditDuty(), h.spaceDuty(), h.trendDuty(), h.sessionlessExpiryDuty(),
		h.unservedQueueDuty(), h.scheduler.locks.SweepDuty(h.lockFreed),
	}
}

func (h *podHost) Emit(event Event) { h.notifier.Emit(event) }

func (h *podHost) Wants(kind EventKind) bool { return h.notifier.Wants(kind) }

func (h *podHost) Request(ctx context.Context, r outbox.Request) (outbox.Reply, error) {
	req := &request.Request{Verb: r.Verb, Id: r.Job, Server: r.Server, Events: []step.Event{r.Event}}
	err := h.scheduler.requests.Do(ctx, req)
	return outbox.Reply{Spec: req.Spec, After: req.Next}, err
}

func (h *podHost) Describe(info *fleet.Info) {
	info.ArchivesAudit = h.scheduler.audit.Keep != nil
	info.Archive = h.scheduler.describeArchive()
	info.ArchiveFormat = archiveFormat
	info.Problems = h.scheduler.describeProblems()
	info.MaxWaits = h.scheduler.opts.QueueMaxWaits
	info.Trends = h.describeTrends()
	info.Sets = h.scheduler.sets.hashes()
}

func (h *podHost) Changed(key string) {
	if strings.HasPrefix(key, keyspace.AuditPrefix) {
		clock.Signal(h.auditAdded)
	}
	if strings.HasPrefix(key, keyspace.LockPrefix) {
		h.scheduler.locks.Changed(key)
		clock.Signal(h.lockFreed)
	}
	h.census.Changed(key)
}

func (h *podHost) MoveFinished(ctx context.Context, id clock.Micros) {
	_ = h.scheduler.internals.Transfer.ReleaseWaiting(ctx, id) // the next poll tries again
}
