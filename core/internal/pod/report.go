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
func (pod *Pod) report(job *heldJob, effects *step.Effects, now clock.Reading) {
	if effects.Spec != nil {
		job.spec = effects.Spec
	}
	if effects.Rollout {
		pod.watchRollouts(job.spec.ID)
	}
	if effects.Outbox != nil {
		pod.deliverOutbox(job, effects.Outbox)
	}
	for i := range effects.Ended {
		o := &effects.Ended[i]
		if o.Kind == step.Succeeded && !pod.host.Wants(EventEnded) {
			continue
		}
		ev := Event{
			Kind:    EventEnded,
			Time:    now.Store.Time(),
			Outcome: *step.OutcomeOf(job.spec, o, pod.podOf),
			Handler: job.spec.HandlerName(),
			Attempt: o.Run.Attempt,
			Token:   o.Run.Token,
		}
		ev.Trigger = ev.Outcome.Trigger
		switch {
		case o.Kind == step.SkippedMisfire || o.Kind == step.SkippedOverlap:
			ev.Kind = EventSkipped
		case o.Start != 0:
			ev.Took = (o.End - o.Start).Duration()
		}
		pod.host.Emit(ev)
	}
	for i := range effects.Retries {
		r := &effects.Retries[i]
		ev := Event{
			Kind:    EventRetry,
			Time:    now.Store.Time(),
			Trigger: step.Trigger{Job: job.spec.ID, Fire: r.Fire.Time()},
			Handler: job.spec.HandlerName(),
			Attempt: r.Attempt,
			Retry:   r.Due.Time(),
		}
		if n := len(r.PastAttempts); n > 0 {
			ev.Tried = r.PastAttempts[n-1].Describe(pod.podOf)
			ev.Err = ev.Tried.Err()
		}
		pod.host.Emit(ev)
	}
}

// reportRefused emits an event for each completion that arrived too late to be recorded.
func (pod *Pod) reportRefused(job *heldJob, effects *step.Effects, now clock.Reading) {
	for range effects.Refused {
		pod.host.Emit(Event{Kind: EventRefused, Time: now.Store.Time(), Trigger: step.Trigger{Job: job.spec.ID}})
	}
}

func (pod *Pod) runEvent(kind EventKind, held *heldRun, at clock.Micros) Event {
	return Event{
		Kind:    kind,
		Time:    at.Time(),
		Trigger: step.Trigger{Job: held.spec.ID, Fire: held.run.Fire.Time()},
		Handler: held.spec.HandlerName(),
		Attempt: held.run.Attempt,
		Token:   held.run.Token,
	}
}

// podOf returns the name of the pod that owns a session, or "" if it is unknown.
func (pod *Pod) podOf(session string) string {
	if session != "" && session == pod.session.id {
		return pod.opts.Name
	}
	return pod.fleet.view.NameOf(session)
}

// reportUnserved emits an event if no live pod has the job's handler.
func (pod *Pod) reportUnserved(handler string, job *heldJob, now clock.Reading) {
	for _, p := range pod.fleet.view.All {
		for _, h := range p.Status.Handlers {
			if h == handler || p.Status.Truncated {
				return
			}
		}
	}
	pod.host.Emit(Event{
		Kind:    EventUnserved,
		Time:    now.Store.Time(),
		Trigger: step.Trigger{Job: job.spec.ID, Fire: job.state.Cursor.Time()},
		Err:     fmt.Errorf("no live pod has the handler %q, which job %s needs", handler, job.spec.ID),
	})
}

// reportUnreadable emits an event for a job whose record this pod cannot decode. The job is left to
// pods that can decode it.
func (pod *Pod) reportUnreadable(key string, err error) {
	if pod.shared.unreadable.firstReport(key, err) {
		pod.host.Emit(Event{
			Kind:    EventUnreadable,
			Time:    pod.clock.Now().Store.Time(),
			Trigger: step.Trigger{Job: strings.TrimPrefix(key, keyspace.JobPrefix)},
			Err:     err,
		})
	}
}
