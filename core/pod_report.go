package core

import (
	"fmt"
	"strings"
)

// report emits the events for a committed state transition. It also starts any outbox delivery or
// rollout polling that the transition requires.
func (g *engine) report(j *heldJob, ef *effects, now clockReading) {
	if ef.Spec != nil {
		j.spec = ef.Spec
	}
	if ef.Rollout {
		g.watchRollouts(j.spec.ID)
	}
	if ef.Outbox != nil {
		g.deliverOutbox(j, ef.Outbox)
	}
	for i := range ef.Ended {
		o := &ef.Ended[i]
		if o.Kind == Succeeded && !g.host.Wants(EventEnded) {
			continue
		}
		ev := Event{Kind: EventEnded, Time: now.store.time(), Outcome: *outcomeOf(j.spec, o, g.podOf), Handler: j.spec.handler(), Attempt: o.Run.Attempt, Token: o.Run.Token}
		ev.Trigger = ev.Outcome.Trigger
		switch {
		case o.Kind == SkippedMisfire || o.Kind == SkippedOverlap:
			ev.Kind = EventSkipped
		case o.Start != 0:
			ev.Took = (o.End - o.Start).duration()
		}
		g.host.Emit(ev)
	}
	for i := range ef.Retries {
		r := &ef.Retries[i]
		ev := Event{
			Kind: EventRetry, Time: now.store.time(), Trigger: Trigger{Job: j.spec.ID, Fire: r.Fire.time()},
			Handler: j.spec.handler(), Attempt: r.Attempt, Retry: r.Due.time(),
		}
		if n := len(r.PastAttempts); n > 0 {
			ev.Tried = r.PastAttempts[n-1].public(g.podOf)
			ev.Err = ev.Tried.cause()
		}
		g.host.Emit(ev)
	}
}

// reportRefused emits an event for each completion that arrived too late to be recorded.
func (g *engine) reportRefused(j *heldJob, ef *effects, now clockReading) {
	for range ef.Refused {
		g.host.Emit(Event{Kind: EventRefused, Time: now.store.time(), Trigger: Trigger{Job: j.spec.ID}})
	}
}

func (g *engine) runEvent(kind EventKind, h *heldRun, at micros) Event {
	return Event{
		Kind: kind, Time: at.time(), Trigger: Trigger{Job: h.spec.ID, Fire: h.run.Fire.time()},
		Handler: h.spec.handler(), Attempt: h.run.Attempt, Token: h.run.Token,
	}
}

// podOf returns the name of the pod that owns a session, or "" if it is unknown.
func (g *engine) podOf(session string) string {
	if session != "" && session == g.session.id {
		return g.opts.Name
	}
	return g.fleet.view.nameOf(session)
}

// reportUnserved emits an event if no live pod has the job's handler.
func (g *engine) reportUnserved(handler string, j *heldJob, now clockReading) {
	for _, p := range g.fleet.view.all {
		for _, h := range p.info.Handlers {
			if h == handler || p.info.Truncated {
				return
			}
		}
	}
	g.host.Emit(Event{
		Kind: EventUnserved, Time: now.store.time(), Trigger: Trigger{Job: j.spec.ID, Fire: j.st.Cursor.time()},
		Err: fmt.Errorf("no live pod has the handler %q, which job %s needs", handler, j.spec.ID),
	})
}

// reportUnreadable emits an event for a job whose record this pod cannot decode. The job is left to
// pods that can decode it.
func (g *engine) reportUnreadable(key string, err error) {
	if g.shared.unreadable.firstReport(key, err) {
		g.host.Emit(Event{
			Kind: EventUnreadable, Time: g.clock.now().store.time(), Trigger: Trigger{Job: strings.TrimPrefix(key, jobPrefix)}, Err: err,
		})
	}
}
