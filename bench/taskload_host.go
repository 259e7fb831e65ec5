package bench

import (
	"context"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
)

// sessionPoll is how often a host checks its pod's session. It is far below the minimum session TTL.
const sessionPoll = 50 * time.Millisecond

// AwaitStart blocks until the pod may run tasks, and returns false if ctx is cancelled first. To
// support [Workload.TaskLoad], a third-party scheduler must call AwaitStart after the ready
// callback and before it starts its workers.
func (p *PeerPod) AwaitStart(ctx context.Context) bool { return p.pod.awaitStart(ctx) }

func (p *pod) awaitStart(ctx context.Context) bool {
	if p.begin == nil {
		return true
	}
	select {
	case <-ctx.Done():
		return false
	case <-p.begin:
		return true
	}
}

// addDeferred adds a belfry pod that runs only after a Begin request.
func (h *host) addDeferred(ctx context.Context, n int, p *pod, s *core.Scheduler) {
	p.begin, p.session = h.begin, func() string { return podName(n) } // submitting needs no session
	s.Handle(tickJob, func(ctx context.Context, run core.Run) error {
		return p.execute(ctx, record{job: tickNumber, fire: run.Fire.UnixNano(), start: time.Now().UnixNano()}, 0)
	})
	h.add(ctx, n, p, func(ctx context.Context) error {
		if !p.awaitStart(ctx) {
			return nil
		}
		var wg sync.WaitGroup
		defer wg.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		wg.Go(func() { h.countLostSessions(ctx, s.Session) })
		return s.Run(ctx)
	})
}

// countLostSessions counts the sessions that end before ctx is cancelled. It polls, because an event
// listener would make the pod create events for every task.
func (h *host) countLostSessions(ctx context.Context, session func() string) {
	last := ""
	for wait(ctx, sessionPoll) == nil {
		current := session()
		if last != "" && current != last {
			h.lostSessions.Add(1)
		}
		last = current
	}
}
