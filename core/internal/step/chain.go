package step

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// Job chains use a transactional outbox. The upstream job's record gets an outbox entry in the same
// write as the outcome. A pod delivers the entry to each downstream job and then acknowledges it.
// The downstream record keeps a receipt for each upstream job, so a redelivery has no effect.
//
// Backpressure keeps every list bounded. If a downstream job's queue is full, entries stay in the
// outbox. A job with a full outbox starts no runs.
//
// A receipt is evicted only after the upstream record has acknowledged it. Even then, a stalled pod
// could deliver an old copy of the outbox. To prevent a duplicate run, each delivery has a sequence
// number, and each eviction raises a floor. A delivery that has no receipt and is not above the
// floor is rejected, and is sent again with a higher number.

// RedeliverAfter is how long a pod has to complete a delivery before another pod repeats it.
const RedeliverAfter = 5 * clock.Second

// downstreamLinks lists the downstream jobs of a definition.
type downstreamLinks struct{ success, failure, end []string }

func linksOf(spec *jobdef.Spec) downstreamLinks {
	return downstreamLinks{spec.OnSuccess, spec.OnFailure, spec.OnEnd}
}

// triggeredBy returns the jobs that an outcome triggers, sorted and without duplicates.
func (l downstreamLinks) triggeredBy(kind jobtype.OutcomeKind) []string {
	var ids []string
	switch kind {
	case jobtype.Succeeded:
		ids = slices.Concat(l.success, l.end)
	case jobtype.Failed, jobtype.TimedOut, jobtype.Lost:
		ids = slices.Concat(l.failure, l.end)
	case jobtype.Cancelled:
		ids = slices.Clone(l.end)
	case jobtype.SkippedMisfire, jobtype.SkippedOverlap: // a skip triggers nothing
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// targets returns the downstream jobs that have not acknowledged an outbox entry. If the entry was
// stored without this list, it is derived from l.
func (l downstreamLinks) targets(item *outboxEntry) []string {
	if item.To != nil {
		return slices.Clone(item.To)
	}
	done := l.triggeredBy(item.Corrects)
	return slices.DeleteFunc(l.triggeredBy(item.Kind), func(id string) bool { return slices.Contains(done, id) })
}

// editChain replaces the chain state with a copy that the step may modify, and returns the copy.
func (s *stepper) editChain() *ChainState {
	chain := ChainState{}
	if s.state.Chain != nil {
		chain = *s.state.Chain
	}
	s.state.Chain = &chain
	s.effects.Changed = true
	return &chain
}

// addToOutbox adds an outbox entry if the outcome triggers downstream jobs. If ended corrects an
// earlier outcome, corrects is the kind of that outcome; otherwise it is 0. A run that was never
// claimed triggers nothing, unless it has missed its deadline.
func (s *stepper) addToOutbox(ended *EndedRun, corrects jobtype.OutcomeKind) {
	mayHaveLinks := s.spec.HasDownstream() || ended.Run.Retired != nil
	neverClaimed := ended.Session == "" && len(ended.Run.PastAttempts) == 0
	if !mayHaveLinks || neverClaimed && ended.Kind != jobtype.TimedOut {
		return
	}

	l := linksOf(s.spec)
	if ended.Run.Retired != nil {
		l = ended.Run.Retired.links
	}
	item := outboxEntry{Fire: ended.Run.Fire, Nominal: ended.Run.Nominal, Kind: ended.Kind, Corrects: corrects, Depth: 1}
	item.Backfill = ended.Run.FromBackfill()
	item.AllPods = s.spec.EveryPod != "" && s.completesTrigger(ended, corrects)
	if a := ended.Run.Origin; a != nil {
		item.Depth = a.depth + 1
		item.Entry = a.entry
	}
	item.To = l.targets(&item)
	s.appendToOutbox(item)

	if corrects != 0 && ended.Kind == jobtype.Succeeded {
		forJoins := item
		forJoins.Corrects = jobtype.Succeeded
		forJoins.To = slices.DeleteFunc(l.triggeredBy(jobtype.Succeeded), func(id string) bool { return slices.Contains(item.To, id) })
		s.appendToOutbox(forJoins)
	}
}

// onlyForJoins reports whether the entry carries a late success to the jobs that the corrected
// outcome has already triggered. Those jobs must not run again, but a join still needs the success.
func (e *outboxEntry) onlyForJoins() bool { return e.Corrects == jobtype.Succeeded }

// appendToOutbox gives an entry its ID and stores it, unless it has no downstream jobs.
func (s *stepper) appendToOutbox(item outboxEntry) {
	if len(item.To) == 0 {
		return
	}
	chain := s.editChain()
	chain.Newest = max(chain.Newest+1, s.env.Now)
	chain.RedeliverAt = s.env.Now
	item.ID = chain.Newest
	chain.Outbox = append(slices.Clip(chain.Outbox), item)
}

// OutboxFull reports whether the job must start no runs until its downstream jobs catch up.
func (state *State) OutboxFull(spec *jobdef.Spec) bool {
	return state.HasOutbox() && len(state.Chain.Outbox) >= simswitch.MaxOutbox && spec.HasDownstream()
}

// needsDelivery reports whether a pod must deliver the outbox at RedeliverAt.
func (state *State) needsDelivery() bool { return state.HasOutbox() || state.repeatsJoinCheck() }

// sendOutbox asks the pod to deliver the outbox once the step is committed.
func (s *stepper) sendOutbox() {
	if s.env.Self == "" || !s.state.needsDelivery() || s.state.Chain.RedeliverAt > s.env.Now {
		return
	}
	chain := s.editChain()
	chain.RedeliverAt = s.env.Now + RedeliverAfter
	chain.Sent = max(chain.Sent+1, s.env.Now)
	s.effects.Outbox = chain
}

// A DeliveryAck reports the result of a delivery to the upstream job.
type DeliveryAck struct {
	Accepted map[string]clock.Micros // newest outbox entry that each downstream job has accepted
	Backoff  clock.Micros            // delay before redelivering the rest; 0 leaves RedeliverAt unchanged
	Floor    clock.Micros            // the next delivery's sequence number must exceed this value
	Joins    *JoinCheck              // nil if the joins were not checked
}

// acknowledge removes delivered entries from the outbox.
func (s *stepper) acknowledge(ack *DeliveryAck) {
	s.storeJoinCheck(ack.Joins)
	if !s.state.HasOutbox() {
		return
	}
	var out []outboxEntry
	changed := ack.Backoff != 0
	for _, item := range s.state.Chain.Outbox {
		all := linksOf(s.spec).targets(&item)
		item.To = slices.DeleteFunc(all, func(id string) bool { return ack.Accepted[id] >= item.ID })
		if len(item.To) > 0 {
			out = append(out, item)
		}
		changed = changed || len(item.To) == 0 || len(item.To) < len(all)
	}
	if !changed {
		return
	}

	chain := s.editChain()
	chain.Outbox = out
	chain.Sent = max(chain.Sent, ack.Floor)
	if len(out) == 0 {
		chain.RedeliverAt = 0
	} else if ack.Backoff != 0 {
		chain.RedeliverAt = min(chain.RedeliverAt, s.env.Now+ack.Backoff)
	}
}

// A Delivery carries outbox entries to one downstream job.
type Delivery struct {
	From     string
	Sent     clock.Micros // sequence number of the delivery
	Runs     []downstreamRun
	deadlock bool // the two jobs block each other, so runs that do not fit are skipped

	pending  supply   // of the sender
	supplies supplies // nil unless the receiver is a join that is being backfilled

	Evict []DeliveryReceipt // receipts that their upstream jobs have acknowledged
	Floor clock.Micros      // at least the sequence number of any delivery that the evicted receipts cover
}

// A downstreamRun is one outbox entry, addressed to one job.
type downstreamRun struct {
	ID             clock.Micros
	nominal        clock.Micros
	Origin         origin
	kind           jobtype.OutcomeKind // the outcome of the upstream run
	partial        bool                // the upstream job runs on every pod, and this run does not complete a success on all of them
	onlyForJoins   bool                // see outboxEntry.onlyForJoins
	cycleExhausted bool                // the run would continue a cycle that has used up maxCycleRuns
}

// nominalTime returns the time that the upstream run was for.
func (r *downstreamRun) nominalTime() clock.Micros { return cmp.Or(r.nominal, r.Origin.fire) }

// Receipt returns the ID of the newest outbox entry accepted from an upstream job, or 0 if there is
// none.
func (f *ChainState) Receipt(job string) clock.Micros {
	if f != nil {
		if i := slices.IndexFunc(f.Receipts, func(t DeliveryReceipt) bool { return t.Job == job }); i >= 0 {
			return f.Receipts[i].ID
		}
	}
	return 0
}

// accept queues a delivery's runs in order, until the job's queue is full. It records the last
// accepted run in the receipt for the upstream job.
func (s *stepper) accept(delivery *Delivery) {
	if s.state.Chain != nil && s.state.Chain.Receipt(delivery.From) == 0 && !s.makeRoomForReceipt(delivery) {
		return
	}
	for i := range delivery.Runs {
		r := &delivery.Runs[i]
		if r.ID <= s.state.Chain.Receipt(delivery.From) {
			continue
		}
		if len(s.effects.Ended)+maxJoinOutcomes > storetype.MaxEntries {
			return
		}
		if !s.acceptRun(delivery, r) {
			return
		}
		chain := s.editChain()
		chain.Receipts = slices.DeleteFunc(slices.Clone(chain.Receipts), func(t DeliveryReceipt) bool { return t.Job == delivery.From })
		chain.Receipts = append(chain.Receipts, DeliveryReceipt{Job: delivery.From, ID: r.ID})
	}
}

// makeRoomForReceipt reports whether a delivery from a job that has no receipt can be accepted. If
// the receipt list is full, it first evicts the receipts in delivery.Evict.
func (s *stepper) makeRoomForReceipt(delivery *Delivery) bool {
	if simswitch.BreakReceipts {
		chain := s.editChain()
		chain.Receipts = chain.Receipts[max(0, len(chain.Receipts)+1-simswitch.MaxReceipts):]
		return true
	}
	if delivery.Sent <= s.state.Chain.Floor {
		return false
	}
	if len(s.state.Chain.Receipts) >= simswitch.MaxReceipts && len(delivery.Evict) > 0 {
		chain := s.editChain()
		chain.Receipts = slices.DeleteFunc(slices.Clone(chain.Receipts), func(t DeliveryReceipt) bool { return slices.Contains(delivery.Evict, t) })
		chain.Floor = max(chain.Floor, delivery.Floor)
	}
	return len(s.state.Chain.Receipts) < simswitch.MaxReceipts
}

// acceptRun passes one run of a delivery to the job's join, or queues it. It returns false if the
// run has to stay in the upstream job's outbox.
func (s *stepper) acceptRun(delivery *Delivery, run *downstreamRun) bool {
	if job := s.spec.RequiredJob(delivery.From); job != "" {
		return s.acceptRequired(job, delivery, run)
	}
	runs := len(s.state.Runs)
	accepted := run.onlyForJoins || s.queueDownstream(delivery, run)
	if len(s.state.Runs) > runs { // like a manual run, this one restarts the wait of a join
		s.state.Join = s.state.Join.backfilled()
	}
	return accepted
}

// queueDownstream queues one downstream run, or records why it does not run. It returns false if
// the job's queue has no room.
func (s *stepper) queueDownstream(delivery *Delivery, run *downstreamRun) bool {
	switch {
	case s.state.Mode == ModePaused:
		s.skipDownstream(run, jobtype.SkippedMisfire, "paused"+reasonSuffix(s.state.PauseReason))
	case run.cycleExhausted:
		s.skipDownstream(run, jobtype.SkippedOverlap, fmt.Sprintf("the jobs form a cycle, which ends after %d runs", maxCycleRuns))
	case !s.state.QueueFull():
		s.addDownstream(run)
	case delivery.deadlock || simswitch.BreakBackpressure:
		s.skipDownstream(run, jobtype.SkippedOverlap, "the jobs form a cycle and all of their queues are full")
	default:
		return false
	}
	return true
}

// addDownstream appends a downstream run to the live runs, and returns its index.
func (s *stepper) addDownstream(run *downstreamRun) int {
	return s.addRun(Run{
		Fire:    s.manualFire(),
		Nominal: run.nominalTime(),
		Attempt: 1,
		Cause:   jobtype.CauseManual,
		Due:     s.env.Now,
		Origin:  &run.Origin,
	})
}

// skipDownstream records a downstream run as skipped.
func (s *stepper) skipDownstream(run *downstreamRun, kind jobtype.OutcomeKind, reason string) {
	i := s.addDownstream(run)
	s.end(i, EndedRun{
		Kind:   kind,
		End:    max(s.env.Now, s.state.Runs[i].Fire),
		Reason: "after " + run.Origin.Trigger().String() + ": " + reason,
	})
}

// Trigger returns the Trigger of the upstream run, or the zero Trigger if o is nil.
func (o *origin) Trigger() jobtype.Trigger {
	if o == nil {
		return jobtype.Trigger{}
	}
	return jobtype.Trigger{Job: o.job, Fire: o.fire.Time()}
}

// UndeliveredRuns counts the entries of the outbox by downstream job. The job must have an outbox.
func (state *State) UndeliveredRuns(spec *jobdef.Spec) map[string]int {
	runs := map[string]int{}
	for i := range state.Chain.Outbox {
		for _, id := range linksOf(spec).targets(&state.Chain.Outbox[i]) {
			runs[id]++
		}
	}
	return runs
}
