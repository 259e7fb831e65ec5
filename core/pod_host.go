package core

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/migrate"
	"github.com/belfry-io/belfry/core/internal/outbox"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A podHost connects a Scheduler to its pod during [Scheduler.Run]. It implements [pod.Host].
type podHost struct {
	scheduler  *Scheduler
	pod        *pod.Pod
	stripes    int
	notifier   *notifier
	census     censusInbox
	auditAdded chan struct{}
	trends     atomic.Pointer[queueTrends]
}

func newPodHost(s *Scheduler, stripes int) *podHost {
	h := &podHost{
		scheduler:  s,
		stripes:    stripes,
		notifier:   s.notifier,
		census:     censusInbox{wake: make(chan struct{}, 1)},
		auditAdded: make(chan struct{}, 1),
	}
	handlers := make(map[string]runner.Handler, len(s.handlers))
	for name, handler := range s.handlers {
		handlers[name] = s.adaptHandler(handler)
	}
	h.pod = pod.New(s.opts.internal(), s.client, stripes, handlers, h)
	return h
}

// run runs the pod until ctx ends.
func (h *podHost) run(ctx context.Context) error {
	h.scheduler.pod.Store(h.pod)
	defer h.scheduler.pod.Store(nil)

	// The duties of job sets end with ctx, because a draining pod must not apply its declarations.
	declarations := duty.NewRunner(ctx, h.pod.Status().Duty)
	defer declarations.Stop()
	h.scheduler.sets.maintain(declarations)

	return h.pod.Run(ctx)
}

// Duties returns the background work of the features in this package.
func (h *podHost) Duties() []duty.Duty {
	return []duty.Duty{h.censusDuty(), h.auditDuty(), h.spaceDuty(), h.trendDuty(), h.sessionlessExpiryDuty()}
}

func (h *podHost) Emit(event report.Event) { h.notifier.emit(publicEvent(&event)) }

func (h *podHost) Wants(kind report.EventKind) bool { return h.notifier.wants(EventKind(kind)) }

func (h *podHost) Request(ctx context.Context, r outbox.Request) (outbox.Reply, error) {
	req := &request{verb: r.Verb, id: r.Job, server: r.Server, events: []step.Event{r.Event}}
	err := h.scheduler.request(ctx, req)
	return outbox.Reply{Spec: req.spec, After: req.next}, err
}

func (h *podHost) Describe(info *fleet.Info) {
	info.ArchivesAudit = h.scheduler.archiveAudit != nil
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
	h.census.note(key)
}

func (h *podHost) MoveFinished(ctx context.Context, id clock.Micros) {
	_ = migrate.ReleaseWaiting(ctx, migrationHost{h.scheduler}, id) // the next poll tries again
}
