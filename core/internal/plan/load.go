package plan

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
)

// NoteClaim records that a change claims runs of a job, as opposed to a task, that was due at the given time.
func (p *Plan) NoteClaim(spec *jobdef.Spec, due clock.Micros) {
	p.lastClaim = p.now.Mono
	p.lastLateness = p.now.Store - due
	if !spec.NeedsWorker() {
		return
	}
	p.burstSince = cmp.Or(p.burstSince, max(p.now.Mono, 1))
	if !spec.ClaimsAhead() && p.workers.forSlots == 0 { // a slot request has yet to use its worker
		p.early.lastDueClaim = p.now.Mono
	}
}

// A Backlog describes how well the pod keeps up with its jobs.
type Backlog struct {
	Behind    bool // a job is more than 20 ms overdue
	Overload  bool // claims are late because the pod or the store cannot keep up
	DueChores int  // all chores, if the first is due
	Grace     clock.Micros
}

// A Load summarizes the plan for the rest of the pod.
type Load struct {
	Backlog

	Claimed   int           // runs that have a worker or will need one
	Free      int           // workers, including the reserved ones
	Claimable int           // the most runs that the pod could claim, early or not
	NoBudget  bool          // no job without a group slot can be claimed
	JobsWait  bool          // a job is due
	LastClaim time.Duration // when a job last got a worker
}

// Load returns the current load.
func (p *Plan) Load() Load {
	oldest, allowance := p.waiting.oldest(), p.earlyAllowance()
	load := Load{
		Backlog:   Backlog{Behind: oldest < p.now.Store-20*clock.Millisecond, Grace: p.Grace()},
		Claimed:   p.workers.claimed,
		Free:      p.free(),
		Claimable: max(0, allowance, p.free()),
		NoBudget:  allowance <= p.keptForSlots(),
		JobsWait:  oldest <= p.now.Store,
		LastClaim: p.lastClaim,
	}
	// Late claims alone are no overload, because a pod that takes over a backlog also claims late.
	late := p.lastLateness > assign.BacklogAfterGraces*MinGrace && p.now.Mono-p.lastClaim <= 2*time.Second
	load.Overload = late && (load.Behind || load.Grace > MinGrace)
	if p.waiting.chores.time() <= p.now.Store {
		load.DueChores = len(p.waiting.chores.items)
	}
	return load
}

// Waiting returns the number of jobs that wait in one of Config.Queues, plus all that may be claimed early.
func (p *Plan) Waiting(queue int) int {
	return len(p.waiting.queues[queue].items) + len(p.waiting.early.items)
}
