package pod

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
)

// report emits the events for a committed state transition. It also starts any outbox delivery or
// rollout polling that the transition requires.
func (g *Pod) report(j *heldJob, ef *step.Effects, now clock.Reading) {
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
		if o.Kind == step.Succeeded && !g.host.Wants(EventEnded) {
			continue
		}
		ev := Event{Kind: EventEnded, Time: now.Store.Time(), Outcome: *step.OutcomeOf(j.spec, o, g.podOf), Handler: j.spec.HandlerName(), Attempt: o.Run.Attempt, Token: o.Run.Token}
		ev.Trigger = ev.Outcome.Trigger
		switch {
		case o.Kind == step.SkippedMisfire || o.Kind == step.SkippedOverlap:
			ev.Kind = EventSkipped
		case o.Start != 0:
			ev.Took = (o.End - o.Start).Duration()
		}
		g.host.Emit(ev)
	}
	for i := range ef.Retries {
		r := &ef.Retries[i]
		ev := Event{
			Kind: EventRetry, Time: now.Store.Time(), Trigger: step.Trigger{Job: j.spec.ID, Fire: r.Fire.Time()},
			Handler: j.spec.HandlerName(), Attempt: r.Attempt, Retry: r.Due.Time(),
		}
		if n := len(r.PastAttempts); n > 0 {
			ev.Tried = r.PastAttempts[n-1].Describe(g.podOf)
			ev.Err = ev.Tried.Err()
		}
		g.host.Emit(ev)
	}
}

// reportRefused emits an event for each completion that arrived too late to be recorded.
func (g *Pod) reportRefused(j *heldJob, ef *step.Effects, now clock.Reading) {
	for range ef.Refused {
		g.host.Emit(Event{Kind: EventRefused, Time: now.Store.Time(), Trigger: step.Trigger{Job: j.spec.ID}})
	}
}

func (g *Pod) runEvent(kind EventKind, h *heldRun, at clock.Micros) Event {
	return Event{
		Kind: kind, Time: at.Time(), Trigger: step.Trigger{Job: h.spec.ID, Fire: h.run.Fire.Time()},
		Handler: h.spec.HandlerName(), Attempt: h.run.Attempt, Token: h.run.Token,
	}
}

// podOf returns the name of the pod that owns a session, or "" if it is unknown.
func (g *Pod) podOf(session string) string {
	if session != "" && session == g.session.id {
		return g.opts.Name
	}
	return g.fleet.view.NameOf(session)
}

// reportUnserved emits an event if no live pod has the job's handler.
func (g *Pod) reportUnserved(handler string, j *heldJob, now clock.Reading) {
	for _, p := range g.fleet.view.All {
		for _, h := range p.Status.Handlers {
			if h == handler || p.Status.Truncated {
				return
			}
		}
	}
	g.host.Emit(Event{
		Kind: EventUnserved, Time: now.Store.Time(), Trigger: step.Trigger{Job: j.spec.ID, Fire: j.st.Cursor.Time()},
		Err: fmt.Errorf("no live pod has the handler %q, which job %s needs", handler, j.spec.ID),
	})
}

// reportUnreadable emits an event for a job whose record this pod cannot decode. The job is left to
// pods that can decode it.
func (g *Pod) reportUnreadable(key string, err error) {
	if g.shared.unreadable.firstReport(key, err) {
		g.host.Emit(Event{
			Kind: EventUnreadable, Time: g.clock.Now().Store.Time(), Trigger: step.Trigger{Job: strings.TrimPrefix(key, keyspace.JobPrefix)}, Err: err,
		})
	}
}
