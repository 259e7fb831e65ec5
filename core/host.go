package core

import (
	"context"
	"strings"
	"sync"
)

// A schedulerHost connects a Scheduler to its pod during [Scheduler.Run].
type schedulerHost struct {
	s          *Scheduler
	pod        *pod
	stripes    int
	notifier   *notifier
	census     censusInbox
	auditAdded chan struct{}
}

func newSchedulerHost(s *Scheduler, stripes int) *schedulerHost {
	h := &schedulerHost{
		s:          s,
		stripes:    stripes,
		notifier:   newNotifier(&s.opts),
		census:     censusInbox{wake: make(chan struct{}, 1)},
		auditAdded: make(chan struct{}, 1),
	}
	handlers := make(map[string]podHandler, len(s.handlers))
	for name, handler := range s.handlers {
		handlers[name] = s.adaptHandler(handler)
	}
	h.pod = newPod(&s.opts, s.calls, stripes, handlers, h)
	return h
}

// run runs the pod. The notifier outlives the pod, so that it delivers the last events.
func (h *schedulerHost) run(ctx context.Context) error {
	h.s.pod.Store(h.pod)
	defer h.s.pod.Store(nil)

	stopNotifier := make(chan struct{})
	var notifying sync.WaitGroup
	notifying.Go(func() { h.notifier.loop(stopNotifier) })
	defer notifying.Wait()
	defer close(stopNotifier)

	// The duties of job sets end with ctx, because a draining pod must not apply its declarations.
	declarations := newDutyRunner(ctx, h.pod.dutyStatus)
	defer declarations.Stop()
	h.s.sets.maintain(declarations)

	return h.pod.run(ctx)
}

// Duties returns the background work of the features in this package.
func (h *schedulerHost) Duties() []duty {
	return []duty{h.censusDuty(), h.auditDuty(), h.spaceDuty(), h.sessionlessExpiryDuty()}
}

func (h *schedulerHost) Emit(event Event) { h.notifier.emit(event) }

func (h *schedulerHost) Wants(kind EventKind) bool { return h.notifier.wants(kind) }

func (h *schedulerHost) Request(ctx context.Context, r jobRequest) (jobReply, error) {
	x := &request{verb: r.verb, id: r.job, server: r.server, events: []event{r.event}}
	err := h.s.request(ctx, x)
	return jobReply{spec: x.spec, before: x.st, after: x.next}, err
}

func (h *schedulerHost) Describe(info *podInfo) {
	info.ArchivesAudit = h.s.archiveAudit != nil
	info.Sets = h.s.sets.hashes()
}

func (h *schedulerHost) Changed(key string) {
	if strings.HasPrefix(key, auditPrefix) {
		trySignal(h.auditAdded)
	}
	h.census.note(key)
}

func (h *schedulerHost) MoveFinished(ctx context.Context, id micros) {
	_ = releaseWaiting(ctx, migrationHost{h.s}, id) // the next poll tries again
}
