package step

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/rules"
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

const (

	// RedeliverAfter is how long a pod has to complete a delivery before another pod repeats it.
	RedeliverAfter = 5 * clock.Second
)

// downstreamLinks lists the downstream jobs of a definition.
type downstreamLinks struct{ success, failure, end []string }

func linksOf(spec *jobdef.Spec) downstreamLinks {
	return downstreamLinks{spec.OnSuccess, spec.OnFailure, spec.OnEnd}
}

// triggeredBy returns the jobs that an outcome triggers, sorted and without duplicates.
func (l downstreamLinks) triggeredBy(k OutcomeKind) []string {
	var ids []string
	switch k {
	case Succeeded:
		ids = slices.Concat(l.success, l.end)
	case Failed, TimedOut, Lost:
		ids = slices.Concat(l.failure, l.end)
	case Cancelled:
		ids = slices.Clone(l.end)
	case SkippedMisfire, SkippedOverlap:
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// targets returns the downstream jobs that have not acknowledged an outbox entry. Older pods do not
// store this list, so for their entries it is derived from l.
func (l downstreamLinks) targets(item *outboxEntry) []string {
	if item.To != nil {
		return slices.Clone(item.To)
	}
	done := l.triggeredBy(item.Corrects)
	return slices.DeleteFunc(l.triggeredBy(item.Kind), func(id string) bool { return slices.Contains(done, id) })
}

// editChain replaces the chain state with a copy that the step may modify, and returns the copy.
func (s *stepper) editChain() *ChainState {
	f := ChainState{}
	if s.state.Chain != nil {
		f = *s.state.Chain
	}
	s.state.Chain = &f
	s.effects.Changed = true
	return &f
}

// addToOutbox adds an outbox entry if the outcome triggers downstream jobs. If o corrects an
// earlier outcome, corrects is the kind of that outcome; otherwise it is 0. A run that was never
// claimed triggers nothing.
func (s *stepper) addToOutbox(o *EndedRun, corrects OutcomeKind) {
	if !s.spec.HasDownstream() && o.Run.Retired == nil || o.Session == "" && len(o.Run.PastAttempts) == 0 {
		return
	}
	l := linksOf(s.spec)
	if o.Run.Retired != nil {
		l = o.Run.Retired.links
	}
	item := outboxEntry{Fire: o.Run.Fire, Nominal: o.Run.Nominal, Kind: o.Kind, Corrects: corrects, Depth: 1}
	item.To = l.targets(&item)
	if len(item.To) == 0 {
		return
	}
	if a := o.Run.Origin; a != nil {
		item.Depth = a.depth + 1
		item.Entry = a.entry
	}
	f := s.editChain()
	f.Newest = max(f.Newest+1, s.env.Now)
	f.RedeliverAt = s.env.Now
	item.ID = f.Newest
	f.Outbox = append(slices.Clip(f.Outbox), item)
}

// OutboxFull reports whether the job must start no runs until its downstream jobs catch up.
func (state *State) OutboxFull(spec *jobdef.Spec) bool {
	return state.HasOutbox() && len(state.Chain.Outbox) >= rules.MaxOutbox && spec.HasDownstream()
}

// sendOutbox asks the pod to deliver the outbox once the step is committed.
func (s *stepper) sendOutbox() {
	if s.env.Self == "" || !s.state.HasOutbox() || s.state.Chain.RedeliverAt > s.env.Now {
		return
	}
	f := s.editChain()
	f.RedeliverAt = s.env.Now + RedeliverAfter
	f.Sent = max(f.Sent+1, s.env.Now)
	s.effects.Outbox = f
}

// A DeliveryAck reports the result of a delivery to the upstream job.
type DeliveryAck struct {
	Accepted map[string]clock.Micros // newest outbox entry that each downstream job has accepted
	Backoff  clock.Micros            // delay before redelivering the rest; 0 leaves RedeliverAt unchanged
	Floor    clock.Micros            // the next delivery's sequence number must exceed this value
}

// acknowledge removes delivered entries from the outbox.
func (s *stepper) acknowledge(a *DeliveryAck) {
	if !s.state.HasOutbox() {
		return
	}
	var out []outboxEntry
	changed := a.Backoff != 0
	for _, item := range s.state.Chain.Outbox {
		all := linksOf(s.spec).targets(&item)
		item.To = slices.DeleteFunc(all, func(id string) bool { return a.Accepted[id] >= item.ID })
		if len(item.To) > 0 {
			out = append(out, item)
		}
		changed = changed || len(item.To) == 0 || len(item.To) < len(all)
	}
	if !changed {
		return
	}
	f := s.editChain()
	f.Outbox = out
	f.Sent = max(f.Sent, a.Floor)
	if len(out) == 0 {
		f.RedeliverAt = 0
	} else if a.Backoff != 0 {
		f.RedeliverAt = min(f.RedeliverAt, s.env.Now+a.Backoff)
	}
}

// A Delivery carries outbox entries to one downstream job.
type Delivery struct {
	From     string
	Sent     clock.Micros // sequence number of the delivery
	Runs     []downstreamRun
	deadlock bool // the two jobs block each other, so runs that do not fit are skipped

	Evict []DeliveryReceipt // receipts that their upstream jobs have acknowledged
	Floor clock.Micros      // at least the sequence number of any delivery that the evicted receipts cover
}

// A downstreamRun is one outbox entry, addressed to one job.
type downstreamRun struct {
	ID             clock.Micros
	nominal        clock.Micros
	Origin         origin
	cycleExhausted bool // the run would continue a cycle that has used up maxCycleRuns
}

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
func (s *stepper) accept(d *Delivery) {
	if s.state.Chain != nil && s.state.Chain.Receipt(d.From) == 0 && !s.makeRoomForReceipt(d) {
		return
	}
	for i := range d.Runs {
		r := &d.Runs[i]
		if r.ID <= s.state.Chain.Receipt(d.From) {
			continue
		}
		if len(s.effects.Ended) >= storetype.MaxEntries || !s.queueDownstream(d, r) {
			return
		}
		f := s.editChain()
		f.Receipts = append(slices.DeleteFunc(slices.Clone(f.Receipts), func(t DeliveryReceipt) bool { return t.Job == d.From }), DeliveryReceipt{d.From, r.ID})
	}
}

// makeRoomForReceipt reports whether a delivery from a job that has no receipt can be accepted. If
// the receipt list is full, it first evicts the receipts in d.evict.
func (s *stepper) makeRoomForReceipt(d *Delivery) bool {
	if rules.BreakReceipts {
		f := s.editChain()
		f.Receipts = f.Receipts[max(0, len(f.Receipts)+1-rules.MaxReceipts):]
		return true
	}
	if d.Sent <= s.state.Chain.Floor {
		return false
	}
	if len(s.state.Chain.Receipts) >= rules.MaxReceipts && len(d.Evict) > 0 {
		f := s.editChain()
		f.Receipts = slices.DeleteFunc(slices.Clone(f.Receipts), func(t DeliveryReceipt) bool { return slices.Contains(d.Evict, t) })
		f.Floor = max(f.Floor, d.Floor)
	}
	return len(s.state.Chain.Receipts) < rules.MaxReceipts
}

// queueDownstream queues one downstream run, or records why it does not run. It returns false if
// the run has to stay in the upstream job's outbox.
func (s *stepper) queueDownstream(d *Delivery, r *downstreamRun) bool {
	var skip EndedRun
	switch {
	case s.state.Mode == ModePaused:
		skip = EndedRun{Kind: SkippedMisfire, Reason: "paused" + reasonSuffix(s.state.PauseReason)}
	case r.cycleExhausted:
		skip = EndedRun{Kind: SkippedOverlap, Reason: fmt.Sprintf("the jobs form a cycle, which ends after %d runs", maxCycleRuns)}
	case !s.state.QueueFull():
	case d.deadlock || rules.BreakBackpressure:
		skip = EndedRun{Kind: SkippedOverlap, Reason: "the jobs form a cycle and all of their queues are full"}
	default:
		return false
	}
	fire := s.manualFire()
	s.state.Runs = append(s.state.Runs, Run{
		Fire:    fire,
		Nominal: cmp.Or(r.nominal, r.Origin.fire),
		Attempt: 1,
		Cause:   CauseManual,
		Due:     s.env.Now,
		Origin:  &r.Origin,
	})
	s.state.Counts.Fires++
	if skip.Kind != 0 {
		skip.End = max(s.env.Now, fire)
		skip.Reason = "after " + r.Origin.Trigger().String() + ": " + skip.Reason
		s.end(len(s.state.Runs)-1, skip)
	}
	return true
}

// Trigger returns the Trigger of the upstream run, or the zero Trigger if o is nil.
func (o *origin) Trigger() Trigger {
	if o == nil {
		return Trigger{}
	}
	return Trigger{Job: o.job, Fire: o.fire.Time()}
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
