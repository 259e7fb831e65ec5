package pod

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
)

// report emits the events for a committed state transition. It also starts any outbox delivery or
// rollout polling that the transition requires.
func (pod *Pod) report(job *heldJob, effects *step.Effects, now clock.Reading) {
	for i := range effects.Ended {
		pod.self.activity.noteOutcome(job.spec, &effects.Ended[i])
	}
	// The events come first, because the new definition of a discarded task has no handler.
	transition := Transition{Spec: job.spec, Effects: effects, At: now.Store, PodOf: pod.podOf}
	transition.Report(pod.host)

	if effects.Spec != nil {
		job.spec = effects.Spec
	}
	if effects.Rollout {
		pod.watchRollouts(job.spec.ID)
	}
	if effects.Outbox != nil {
		pod.deliverOutbox(job, effects.Outbox)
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

// checkServed emits an event if no pod has the handler of a due record, at most once a minute for
// each handler.
func (pod *Pod) checkServed(handler, key string, fire clock.Micros, now clock.Reading) {
	if now.Store-pod.fleet.unserved[handler] < clock.Minute {
		return
	}
	pod.fleet.unserved[handler] = now.Store
	if slices.ContainsFunc(pod.fleet.view.All, func(p *fleet.Peer) bool { return p.Status.HasHandler(handler) }) {
		return
	}
	job := strings.TrimPrefix(key, keyspace.JobPrefix)
	pod.host.Emit(Event{
		Kind:    EventUnserved,
		Time:    now.Store.Time(),
		Trigger: step.Trigger{Job: job, Fire: fire.Time()},
		Err:     fmt.Errorf("no live pod has the handler %q, which job %s needs", handler, job),
	})
}

// reportOrderedTasks emits an event if a stopping pod leaves ordered tasks in a queue that has an
// older pod. Other current pods do not count, because a downgrade is about to stop them too.
func (pod *Pod) reportOrderedTasks(now clock.Reading) {
	for _, id := range pod.lanes.OrderedLanes() {
		older := func(p *fleet.Peer) bool {
			return p.Status.Generation() < fleet.Version4 && slices.Contains(p.Status.Queues, id.Queue)
		}
		if !slices.ContainsFunc(pod.fleet.view.All, older) {
			continue
		}
		err := fmt.Errorf("ordered tasks are waiting, for example in group %s, and pods of version 0.3.0 or earlier cannot run them; "+
			"keep a newer pod in queue %s until they have finished", id.Group, id.Queue)
		pod.host.Emit(Event{Kind: EventUnserved, Time: now.Store.Time(), Err: err})
		return
	}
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
