package pod

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// reportChange emits the events for a committed state transition. It also starts any outbox delivery or
// rollout polling that the transition requires.
func (pod *Pod) reportChange(job *heldJob, effects *step.Effects, now clock.Reading) {
	for i := range effects.Ended {
		pod.heartbeat.activity.noteOutcome(job.Spec, &effects.Ended[i])
	}
	// The events come first, because the new definition of a discarded task has no handler.
	transition := report.Transition{Spec: job.Spec, Effects: effects, At: now.Store, PodOf: pod.podOf}
	transition.Report(pod.host)

	if effects.Spec != nil {
		job.Spec = effects.Spec
	}
	if effects.Outbox != nil {
		pod.deliverOutbox(job, effects.Outbox)
	}
}

// deliverOutbox delivers a job's outbox in the background, and then acknowledges what was accepted.
func (pod *Pod) deliverOutbox(job *heldJob, entries *step.ChainState) {
	spec, server, node := job.Spec, pod.store.Server(), step.ChainNodeOf(job.Spec, &job.State)
	pod.loop.Go(func(ctx context.Context) {
		ack := pod.outbox.Deliver(ctx, server, spec, node, entries)
		if ack == nil {
			return
		}
		pod.loop.Post(func(now clock.Reading) {
			if job := pod.jobs[keyspace.JobPrefix+spec.ID]; job != nil {
				job.events = append(job.events, step.Event{Type: step.EventDeliveryAck, Ack: ack})
				pod.requeue(job, now)
			} else {
				pod.loop.Go(func(ctx context.Context) { pod.outbox.Acknowledge(ctx, spec.ID, ack) })
			}
		})
	})
}

// reportRefused emits an event for each completion that arrived too late to be recorded.
func (pod *Pod) reportRefused(job *heldJob, effects *step.Effects, now clock.Reading) {
	for range effects.Refused {
		pod.host.Emit(jobtype.Event{Kind: jobtype.EventRefused, Time: now.Store.Time(), Trigger: jobtype.Trigger{Job: job.Spec.ID}})
	}
}

// podOf returns the name of the pod that owns a session, or "" if it is unknown.
func (pod *Pod) podOf(session string) string {
	if session != "" && session == pod.session.id {
		return pod.opts.Name
	}
	return pod.fleet.view.NameOf(session)
}

// reportUnserved emits an event if no pod has the handler of a due record, at most once a minute for
// each handler.
func (pod *Pod) reportUnserved(handler, key string, fire clock.Micros) {
	now := pod.now
	if now.Store-pod.fleet.unserved[handler] < clock.Minute {
		return
	}
	pod.fleet.unserved[handler] = now.Store
	if slices.ContainsFunc(pod.fleet.view.All, func(p *fleet.Peer) bool { return p.Status.HasHandler(handler) }) {
		return
	}
	job := strings.TrimPrefix(key, keyspace.JobPrefix)
	pod.host.Emit(jobtype.Event{
		Kind:    jobtype.EventUnserved,
		Time:    now.Store.Time(),
		Trigger: jobtype.Trigger{Job: job, Fire: fire.Time()},
		Err:     fmt.Errorf("no live pod has the handler %q, which job %s needs", handler, job),
	})
}
