package pod

import (
	"cmp"
	"context"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// add computes the job's next state transition and adds the resulting change, if any, to b.
func (pod *Pod) add(b *batch, job *heldJob, budget int, lead clock.Micros, now clock.Reading) {
	if pod.awaitDefinition(job, now) {
		return
	}

	pod.session.queueClaimRenewals(job, now)
	env := pod.envFor(job, budget, lead, now)
	if job.Spec.Group != "" && !pod.requestSlot(job, &env, now) {
		if job.turn != nil {
			pod.feed.Hold(job.turn)
		} else {
			pod.plan.SetTimer(&job.entry, now.Store+clock.Second) // or earlier, when the slot request returns
		}
		return
	}

	state, effects := step.Apply(job.Spec, job.State, job.events, env)
	if effects.NeedsPods {
		job.requestListing(pod.sessions, now)
	}
	switch {
	case effects.NeedsSessions:
		pod.sessions.Refresh()
		if job.turn != nil {
			pod.forget(job) // frees the worker; the lane tries again
		} else {
			pod.plan.SetTimer(&job.entry, now.Store+100*clock.Millisecond)
		}
		return
	case effects.Err != nil:
		pod.host.Emit(jobtype.Event{Kind: jobtype.EventStore, Time: now.Store.Time(), Err: effects.Err})
		job.events = nil
		job.writeBy = 0
		pod.release(job, 1, now) // a worker would not help
		return
	case pod.awaitOutputs(job, effects.Recovered):
		return
	case job.keepsWaiting(&env, &effects):
		pod.requeue(job, now)
		return
	case job.needsNoWrite(&effects, now.Store) && state.Lane == job.State.Lane:
		pod.reportRefused(job, &effects, now)
		job.events = nil
		job.writeBy = 0
		pod.reconcileRuns(job, now)
		if effects.NeedsPods {
			job.awaitListing(pod.plan, now)
		} else {
			pod.release(job, budget, now)
		}
		return
	}

	pod.addChange(b, job, &state, &effects, &env, now)
}

// needsNoWrite reports whether a state transition leaves the job's record as it is. An index entry
// may be early (R22), so an entry is not moved to a later time that is also due.
func (job *heldJob) needsNoWrite(effects *step.Effects, now clock.Micros) bool {
	if effects.Changed || effects.Remove || (effects.Queue == keyspace.WaitingQueue) != (job.Rec.Queue == keyspace.WaitingQueue) {
		return false
	}
	if effects.Queue == keyspace.WaitingQueue { // a position must be exact
		return effects.Due == job.Due
	}
	staysDue := job.Due != 0 && job.Due <= effects.Due && effects.Due <= now
	return effects.Due == job.Due || staysDue
}

// awaitDefinition reports whether a conflict has returned a state for a definition that the pod has
// not read yet. If so, it starts the read. That read ignores a sealed or deleted record, so the pod
// checks for those after a second.
func (pod *Pod) awaitDefinition(job *heldJob, now clock.Reading) bool {
	switch {
	case job.Spec.Rev == job.State.SpecRev:
		job.definitionReads = 0
		return false
	case job.definitionReads == maxDefinitionReads:
		job.definitionReads = 0
		pod.reread(job)
	default:
		job.definitionReads++
		pod.finder.Fetch([]string{job.Rec.Key}, nil)
		pod.plan.SetTimer(&job.entry, now.Store+clock.Second/maxDefinitionReads) // or earlier, when the read returns
	}
	return true
}

// maxDefinitionReads is how often awaitDefinition reads a definition in one second.
const maxDefinitionReads = 4

// addChange makes the result of a state transition the job's pending change, and adds it to b.
func (pod *Pod) addChange(b *batch, job *heldJob, state *step.State, effects *step.Effects, env *step.Env, now clock.Reading) {
	if len(effects.Start) > 0 && job.turn == nil {
		pod.plan.NoteClaim(job.Spec, job.Due)
		job.waitingSince = 0
	}

	pending := pod.commits.spareChanges.take()
	pending.state = *state
	pending.effects = *effects
	pending.events = len(job.events) - len(effects.Remaining)
	pending.session = pod.session.id
	for i := range effects.Start {
		pod.plan.Occupy(job.Spec, workerNeededFrom(&effects.Start[i], job.Spec))
	}
	pending.handoff = effects.Queue == "" && pod.holder.shouldHandOff(job, effects.Due, now)
	pod.handOffRetry(job, pending, now)
	job.handOffWaitingJob(pending, now.Store)
	// The pod keeps the entry if the job waits for a slot here, or if no other pod would read it in time.
	keeps := env.GroupWait != 0 || len(state.Runs) == 0 && effects.Due != 0 && pod.holder.keepsEntry(effects.Due, now.Store)
	if keeps && effects.Queue == "" && !pending.handoff {
		pending.state.Holder = pod.session.id
	}

	op := pod.opOf(b, job, pending)
	pod.admission.noteClaims(job, effects.Start, now)
	job.change = pending
	job.inFlight = true
	pending.reserves = env.CanRun && job.Spec.NeedsWorker() && !job.Spec.WaitsInLane() && !pending.handoff && effects.Queue == ""
	pod.reserveDuringWrite(job, cmp.Or(pending.effects.Due, clock.Never))
	b.jobs = append(b.jobs, job)
	b.ops = append(b.ops, op)
}

// envFor returns the environment for a state transition of the job.
func (pod *Pod) envFor(job *heldJob, budget int, lead clock.Micros, now clock.Reading) step.Env {
	env := pod.env
	env.Park = job.Rec.Queue == keyspace.WaitingQueue && job.Spec.Group != "" && job.Spec.MayPark()
	env.Outputs = job.outputs
	env.Terse = pod.commits.overfull || job.refusals == terseAfterRefusals
	env.Move = pod.filter.Move()
	env.Now = now.Store
	env.Lead = lead
	env.Epoch = pod.store.Epoch()
	env.Refused = pod.store.Refused()
	env.Self = pod.session.id
	env.Free = max(budget, 0)
	env.CanRun = pod.filter.CanRun(job.Spec) && pod.admission.admitsFireTimes(job, now)
	if job.turn != nil {
		env.Declines = declinesTakeover(job)
	}
	if job.Spec.EveryPod != "" {
		env.PodsStale = func(fire clock.Micros) bool { return job.podsStale(pod.fleet.view, fire) }
	}
	env.TTL += pod.clock.Jump() // claims must also look valid to pods that follow the store's clock
	env.Disturbed = min(pod.store.FailedAt(), now.Store)
	if pod.session.id == "" {
		env.Disturbed = now.Store
	}
	return env
}

// opOf returns the store operation for a change.
func (pod *Pod) opOf(b *batch, job *heldJob, pending *change) storetype.Op {
	op := step.RecordOp(job.Rec, job.Spec, &pending.effects, pod.podOf)
	if pending.effects.Discarded && !op.Delete {
		op.New.Spec, _ = step.EncodeSpec(pending.effects.Spec, &pending.state) // cannot fail, because the fields were stored before
	}
	if !op.Delete {
		op.New.State = b.encode(&pending.state)
	}
	op.Announce = op.Announce || pending.handoff
	pod.announceLaneChange(job, &op, &pending.effects)
	if t := job.earlyDue(&pending.state, &pending.effects); t != 0 {
		op.New.Due = t.Time()
	}
	if !simswitch.BreakCrossServers {
		op.Server = pod.store.Server()
	}
	return op
}

// dropChange clears and returns a job's pending change, if any, whether or not it was applied.
func (pod *Pod) dropChange(job *heldJob) *change {
	pending := job.change
	if pending != nil {
		for i := range pending.effects.Start {
			pod.plan.Vacate(job.Spec, workerNeededFrom(&pending.effects.Start[i], job.Spec))
		}
	}
	job.change = nil
	return pending
}

// awaitOutputs reports whether a state transition that recovers runs must be repeated with their
// published output. If so, it starts the read. If the read fails and the job has pending events,
// the runs are recovered without their output, because the events must be stored in time.
func (pod *Pod) awaitOutputs(job *heldJob, tokens []uint64) bool {
	missing := false
	for _, token := range tokens {
		_, known := job.outputs[token]
		missing = missing || !known
	}
	if !missing {
		return false
	}

	job.inFlight = true
	id := job.Spec.ID
	pod.loop.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, pod.opts.SessionTTL/4)
		defer cancel()
		outputs, err := liveoutput.Read(ctx, pod.client.Store, id, tokens)
		pod.loop.Post(func(now clock.Reading) {
			job.inFlight = false
			job.outputs = outputs
			switch {
			case err != nil && len(job.events) > 0:
				for _, token := range tokens {
					job.outputs = lazymap.Set(job.outputs, token, jobtype.Output{})
				}
			case err != nil:
				now.Store += step.OwnerRecheckInterval
			}
			pod.plan.SetTimer(&job.entry, now.Store)
		})
	})
	return true
}
