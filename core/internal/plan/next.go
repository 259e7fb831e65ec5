package plan

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// MaxBatch is the largest number of operations in a batch.
const MaxBatch = 512

// A Kind says what an [Action] asks the pod to do.
type Kind uint8

// The kinds of actions.
const (
	None        Kind = iota // nothing, until the time to wake or until a worker becomes free
	Write                   // compute the job's next state, because its timer has fired; see Plan.Budget
	Claim                   // claim runs of the job that is first in the order
	ClaimTask               // claim the first loaded task
	PreemptTask             // return that task to its lane, because a job has taken its worker
)

// An Action is the next thing that the pod should add to a batch.
type Action struct {
	Kind   Kind
	Job    any          // Entry.Job, for a Write or a Claim
	Budget int          // how many runs a Claim may claim
	Lead   clock.Micros // how long before their due time

	from  *heap
	queue int // the new value of waiting.lastQueue, plus one; 0 for no change
}

// A Batch is the progress of filling one batch. The zero value is an empty batch.
type Batch struct {
	Size int // the operations so far; the caller updates it after each action

	source  source
	started int // Size when source began
}

// A source is a kind of work. A batch takes from each source in turn.
type source uint8

const (
	lateWrites    source = iota // timers that other work has kept waiting
	notifications               // jobs that pass a notification to a handler
	slotHolders                 // jobs that have a group slot
	earlyShare                  // early claims, if the due jobs would otherwise fill every batch
	dueJobs
	earlyJobs
	writesBeforeTasks // because a job can claim while it writes
	loadedTasks
	otherWrites
	chores
	endOfSources
)

// limit returns the size of the batch at which a source must stop.
func (b *Batch) limit() int {
	switch b.source { //nolint:exhaustive // the others may fill the batch
	case lateWrites, writesBeforeTasks:
		return MaxBatch / 2
	case earlyShare:
		return (b.started + MaxBatch) / 2
	case chores:
		return min(b.started+MaxBatch/2, MaxBatch)
	}
	return MaxBatch
}

// Next returns the next action for a batch. If there is none for an empty batch, it returns the time at
// which to ask again. It changes only b, so the caller must pass the action to Take before it carries it out.
func (p *Plan) Next(b *Batch) (next Action, wake clock.Micros) {
	wake = p.workers.active.time()
	if !p.MayClaim() {
		wake = min(wake, p.conditions.ClaimsFrom)
	}
	for ; b.source < endOfSources; b.source, b.started = b.source+1, b.Size {
		if b.Size >= b.limit() {
			continue
		}
		action, at := p.first(b)
		if at <= p.now.Store {
			return action, p.now.Store
		}
		wake = min(wake, at)
	}
	return Action{}, wake
}

// first returns the first action of the batch's current source, and the time from which it can be taken.
// That is clock.Never if the action must wait for something other than time.
func (p *Plan) first(b *Batch) (Action, clock.Micros) {
	switch w := &p.waiting; b.source {
	case lateWrites:
		if p.writeTime() < p.now.Store-maxWriteDeferral {
			return p.firstWrite(b)
		}
	case notifications:
		return p.firstNotification()
	case slotHolders: // they may take workers that are kept for a group, because the owners may wait for the same slots
		if len(w.withSlot.items) > 0 && p.free() > p.keptForTasks() {
			return claim(&w.withSlot, 1), p.now.Store
		}
	case earlyShare:
		if len(w.early.items) > 0 && p.limitedByBatch() {
			return p.firstEarly(b.Size > b.started)
		}
	case dueJobs:
		return p.firstDue()
	case earlyJobs:
		return p.firstEarly(b.Size > 0 || p.writeTime() <= p.now.Store)
	case writesBeforeTasks, otherWrites:
		return p.firstWrite(b)
	case loadedTasks:
		return p.firstTask()
	case chores:
		if len(w.chores.items) > 0 && p.MayClaim() {
			return claim(&w.chores, 0), w.chores.time()
		}
	case endOfSources:
	}
	return Action{}, clock.Never
}

func claim(from *heap, budget int) Action {
	return Action{Kind: Claim, Job: from.first().Job, Budget: budget, from: from}
}

// limitedByBatch reports whether the pod can claim more runs than fit into one batch.
func (p *Plan) limitedByBatch() bool { return p.earlyAllowance()-p.kept() > MaxBatch }

func (p *Plan) firstDue() (Action, clock.Micros) {
	queue := p.waiting.earliestQueue()
	if queue.time() > p.now.Store {
		return Action{}, queue.time()
	}
	workers := p.free() - p.kept()
	if workers <= 0 {
		return Action{}, clock.Never
	}

	index := -1
	if p.Backlogged() || p.limitedByBatch() {
		index, queue = p.waiting.nextInRotation(p.now.Store)
	}
	action := claim(queue, workers)
	action.queue = index + 1
	return action, p.now.Store
}

func (p *Plan) firstEarly(sendingAnyway bool) (Action, clock.Micros) { //nolint:revive // the flag describes the batch
	early, allowance := &p.waiting.early, p.earlyAllowance()-p.kept()
	if len(early.items) == 0 || allowance <= 0 {
		return Action{}, clock.Never
	}
	action := claim(early, allowance)
	action.Lead = p.Lead()
	if sendingAnyway {
		return action, early.time() - action.Lead
	}
	return action, p.earlyClaimTime(action.Lead)
}

func (p *Plan) firstNotification() (action Action, at clock.Micros) {
	at = clock.Never
	for _, r := range p.waiting.receivers {
		if room := p.config.Workers - r.active; room > 0 && r.waiting.time() < at && p.MayClaim() {
			action, at = claim(&r.waiting, room), r.waiting.time()
		}
	}
	return action, at
}

// maxWriteDeferral is how long writes yield to claims, and to runs that wait for a CPU.
const maxWriteDeferral = 50 * clock.Millisecond

func (p *Plan) writeTime() clock.Micros {
	if p.conditions.CPUBound && len(p.timers.items) > 0 {
		return p.timers.time() + maxWriteDeferral
	}
	return p.timers.time()
}

func (p *Plan) firstWrite(b *Batch) (Action, clock.Micros) {
	if len(p.timers.items) == 0 {
		return Action{}, clock.Never
	}
	e := p.timers.first()
	action := Action{Kind: Write, Job: e.Job, from: &p.timers}
	if b.Size > 0 && e.flexible {
		return action, p.timers.time() - p.BatchWindow()
	}
	return action, p.writeTime()
}

// preemptAfter is how long a loaded task waits for another worker after a job has taken its own. A more
// urgent task may need the next one.
const preemptAfter = 50 * time.Millisecond

func (p *Plan) firstTask() (Action, clock.Micros) {
	priority, since, loaded := p.tasks.Loaded()
	if !loaded {
		return Action{}, clock.Never
	}
	if free, above := p.WorkersForTasks(); free > 0 && priority > above {
		return Action{Kind: ClaimTask}, p.now.Store
	}
	wait := since + preemptAfter - p.now.Mono
	if p.burstSince != 0 && !p.inBurst() { // the task may get a worker then
		wait = min(wait, max(p.burstSince+burstAfter-p.now.Mono, time.Microsecond))
	}
	return Action{Kind: PreemptTask}, p.now.Store + clock.FromDuration(wait)
}

// Take records that the pod carries out the action that Next has just returned. The action's job loses its
// timer and its place.
func (p *Plan) Take(action *Action) {
	if action.from == nil {
		return
	}
	p.Remove(action.from.first())
	if action.queue != 0 {
		p.waiting.lastQueue = action.queue - 1
	}
	if action.Lead != 0 {
		p.early.lastClaim = p.now.Store
	}
}
