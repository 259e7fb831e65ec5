package pod

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	maxCommits   = 2   // maximum batches in flight; more would only add latency
	maxBatchOps  = 512 // maximum operations in a batch
	abandonAfter = 5 * time.Second
)

// A batch is a group commit: changes to several jobs that are sent to the store in one request.
type batch struct {
	jobs     []*heldJob
	ops      []storetype.Op
	applied  storetype.Applied
	err      error
	created  time.Duration // when the event loop started to build the batch
	sent     time.Duration
	received time.Duration
	states   []byte // shared buffer for the encoded states of all ops
}

// encode appends st to the batch's shared buffer and returns the encoded bytes.
func (b *batch) encode(st *step.State) []byte {
	from := len(b.states)
	b.states = step.AppendState(b.states, st)
	return b.states[from:len(b.states):len(b.states)]
}

// commitReady builds and sends batches until nothing is ready or maxCommits batches are in flight.
// Claims take priority over pending events, but overdue events get half of each batch.
func (g *Pod) commitReady(now clock.Reading) {
	for g.server.known && g.commits.inFlight < maxCommits {
		b := takeSpare(&g.commits.spareBatches)
		b.created = now.Mono
		if g.writeTime() < now.Store-maxWriteDeferral {
			g.addEvents(b, maxBatchOps/2, now)
		}
		g.addClaims(b, now)
		g.addEvents(b, maxBatchOps, now)
		if len(b.ops) == 0 {
			g.commits.recycle(b)
			return
		}
		g.sendBatch(b)
	}
}

// maxWriteDeferral is the longest time that writes are deferred while runs are waiting for a CPU.
const maxWriteDeferral = 50 * clock.Millisecond

// writeTime returns the time at which the next pending write should be sent.
func (g *Pod) writeTime() clock.Micros {
	switch {
	case len(g.jobs.timed.heap) == 0:
		return math.MaxInt64
	case g.runs.cpuBound:
		return g.jobs.timed.heap[0].when + maxWriteDeferral
	}
	return g.jobs.timed.heap[0].when
}

// addEvents adds pending writes to b: events whose batch window has ended, changes that must be
// resent, and claim renewals. It stops when b has size operations.
func (g *Pod) addEvents(b *batch, size int, now clock.Reading) {
	for len(b.ops) < size && len(g.jobs.timed.heap) > 0 {
		j := g.jobs.timed.heap[0].job
		if g.writeTime() > now.Store && (len(b.ops) == 0 || !j.awaitsBatch(now.Store+g.claims.completionBatchWindow())) {
			break
		}
		if j.change != nil {
			g.resend(b, j)
			continue
		}
		g.add(b, j, g.claimBudget(now), g.claims.lead(), now)
	}
}

// add computes the job's next state transition and adds the resulting change, if any, to b. It
// returns the number of triggers that the change claims.
func (g *Pod) add(b *batch, j *heldJob, budget int, lead clock.Micros, now clock.Reading) int {
	j.unqueue()
	if g.awaitDefinition(j, now) {
		return 0
	}
	g.queueClaimRenewals(j, now)
	e := g.envFor(j, budget, lead, now)
	if j.spec.Group != "" && !g.requestGroupSlot(j, &e) {
		g.jobs.timed.push(j, now.Store+clock.Second) // or earlier, when the slot request returns
		return 0
	}
	st, ef := step.Apply(j.spec, j.st, j.events, e)
	switch {
	case ef.NeedsSessions:
		g.fleet.sessions.Refresh()
		g.jobs.timed.push(j, now.Store+100*clock.Millisecond)
		return 0
	case ef.Err != nil:
		g.host.Emit(Event{Kind: EventStore, Time: now.Store.Time(), Err: ef.Err})
		j.events, j.writeBy = nil, 0
		g.release(j, now)
		return 0
	case g.awaitOutputs(j, ef.Recovered):
		return 0
	case g.keepsWaiting(j, &e, &ef):
		g.requeue(j, now)
		return 0
	case !ef.Changed && !ef.Remove && ef.Queue != keyspace.WaitingQueue && (ef.Due == j.due || j.due != 0 && j.due <= ef.Due && ef.Due <= now.Store):
		g.reportRefused(j, &ef, now)
		j.events, j.writeBy = nil, 0
		g.reconcileRuns(j, now)
		g.release(j, now)
		return 0
	}
	g.addChange(b, j, &st, &ef, &e, now)
	return len(ef.Start)
}

// awaitDefinition reports whether a conflict has returned a state for a definition that the pod has not
// read yet. If so, it starts the read. That read ignores a sealed or deleted record, so the pod checks
// for those after a second.
func (g *Pod) awaitDefinition(j *heldJob, now clock.Reading) bool {
	switch {
	case j.spec.Rev == j.st.SpecRev:
		j.definitionReads = 0
		return false
	case j.definitionReads == maxDefinitionReads:
		j.definitionReads = 0
		g.reread(j)
	default:
		j.definitionReads++
		g.fetch([]string{j.rec.Key})
		g.jobs.timed.push(j, now.Store+clock.Second/maxDefinitionReads) // or earlier, when the read returns
	}
	return true
}

// maxDefinitionReads is how often awaitDefinition reads a definition in one second.
const maxDefinitionReads = 4

// addChange makes the result of a state transition the job's pending change, and adds it to b.
func (g *Pod) addChange(b *batch, j *heldJob, st *step.State, ef *step.Effects, e *step.Env, now clock.Reading) {
	if len(ef.Start) > 0 {
		g.claims.late, g.claims.lateAt = now.Store-j.due, now.Store
	}
	c := takeSpare(&g.commits.spareChanges)
	c.st, c.ef, c.events, c.session, c.claims = *st, *ef, len(j.events)-len(ef.Remaining), g.session.id, len(ef.Start)
	if c.handoff = ef.Queue == "" && g.shouldHandOff(j, ef.Due, now); ef.Queue == "" && !c.handoff && (e.GroupWait != 0 || g.keepsAfterChange(c, now.Store)) {
		c.st.Holder = g.session.id
	}
	op := g.opOf(b, j, c)
	g.commits.pendingClaims += c.claims
	j.change, j.inFlight = c, true
	b.jobs, b.ops = append(b.jobs, j), append(b.ops, op)
}

// envFor returns the environment for a state transition of the job.
func (g *Pod) envFor(j *heldJob, budget int, lead clock.Micros, now clock.Reading) step.Env {
	e := g.env
	e.Outputs, e.Move = j.outputs, g.shared.move.Load()
	e.Now, e.Lead, e.Epoch, e.Self, e.Free, e.CanRun = now.Store, lead, g.server.epoch, g.session.id, max(budget, 0), g.canRun(j.spec)
	e.TTL += g.clock.Jump() // claims must also look valid to pods that follow the store's clock
	e.Disturbed = min(clock.Micros(g.shared.storeFailed.Load()), now.Store)
	if g.session.id == "" {
		e.Disturbed = now.Store
	}
	return e
}

// keepsAfterChange reports whether this pod must keep the job's entry after c, because no other pod
// would read the entry in time.
func (g *Pod) keepsAfterChange(c *change, now clock.Micros) bool {
	return len(c.st.Runs) == 0 && c.ef.Due != 0 && g.keepsEntry(c.ef.Due, now)
}

// opOf returns the store operation for a change.
func (g *Pod) opOf(b *batch, j *heldJob, c *change) storetype.Op {
	op := step.RecordOp(j.rec, j.spec, &c.ef, g.podOf)
	if !op.Delete {
		op.New.State = b.encode(&c.st)
	}
	op.Announce = op.Announce || c.handoff
	if t := j.earlyDue(&c.st, &c.ef); t != 0 {
		op.New.Due = t.Time()
	}
	if !rules.BreakCrossServers {
		op.Server = g.server.name
	}
	return op
}

// queueClaimRenewals queues a renewal for each of the job's claims that is due for one.
func (g *Pod) queueClaimRenewals(j *heldJob, now clock.Reading) {
	for _, h := range j.runs {
		if now.Store >= g.renewalTime(h) && !h.lost && !h.finished() {
			j.queueClaimRenewal(h)
		}
	}
}

// queueClaimRenewal makes the job's next change renew the claim of h.
func (j *heldJob) queueClaimRenewal(h *heldRun) {
	claim := h.run.Claim
	if !slices.ContainsFunc(j.events, func(e step.Event) bool { return e.Type == step.EventClaimRenewed && e.Claim == claim }) {
		j.events = append(j.events, step.Event{Type: step.EventClaimRenewed, RunResult: step.RunResult{Claim: claim}})
	}
}

// sendBatch sends b in the background and posts the results to the inbox.
func (g *Pod) sendBatch(b *batch) {
	g.commits.inFlight++
	for i, j := range b.jobs {
		j.change.tries++
		j.change.op = &b.ops[i]
	}
	g.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(g.base), max(g.opts.SessionTTL/2, time.Second))
		defer cancel()
		b.sent = g.clock.Now().Mono
		b.applied, b.err = g.store.Apply(ctx, b.ops)
		b.received = g.clock.Now().Mono
		g.clock.Observe(b.applied.Now, b.sent, b.received)
		g.inbox.batch(b)
	})
}

// splitBatch resends a rejected batch in two halves, so that one invalid operation does not block
// the others.
func (g *Pod) splitBatch(b *batch) {
	for half := range slices.Chunk(b.jobs, (len(b.jobs)+1)/2) {
		h := &batch{jobs: half, created: b.created}
		for _, j := range half {
			h.ops = append(h.ops, *j.change.op)
		}
		g.sendBatch(h)
	}
}

// resend adds the job's pending change to b unmodified. It is used when the result of an earlier
// send is unknown (R1).
func (g *Pod) resend(b *batch, j *heldJob) {
	j.unqueue()
	j.inFlight = true
	b.jobs, b.ops = append(b.jobs, j), append(b.ops, *j.change.op)
}
