package plan

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// free returns how many more runs could start at once, including the workers that have a reservation.
// A run that was claimed early takes no worker until it is due, because frequent jobs would otherwise
// keep idle workers from everything else.
func (p *Plan) free() int {
	if !p.MayClaim() {
		return 0
	}
	return p.config.Workers - p.workers.claimed + len(p.workers.early)
}

// keptForSlots returns the number of free workers that only jobs with a slot or a slot request may take.
func (p *Plan) keptForSlots() int { return min(p.workers.forSlots, p.maxForSlots()) }

// keptForTasks returns the number of free workers that no waiting job may take.
func (p *Plan) keptForTasks() int {
	if p.inBurst() {
		return p.tasks.Reserved()
	}
	return 0
}

// kept returns the number of free workers that a job without a slot may not take.
func (p *Plan) kept() int { return p.keptForSlots() + p.keptForTasks() }

// WorkersForTasks returns the number of free workers that tasks may reserve, and the priority that
// those tasks must exceed (R39).
func (p *Plan) WorkersForTasks() (free, above int) {
	switch priority, due := p.waiting.duePriority(p.now.Store); {
	case !due:
		return p.free() - p.workers.forJobs, lane.AnyPriority
	case p.inBurst():
		share := max(1, p.config.Workers/2) - p.tasks.Workers() + p.tasks.Reserved()
		return min(p.free()-p.keptForSlots(), share), priority
	}
	return 0, lane.AnyPriority
}

// burstAfter is how long due jobs must have taken every free worker before they count as a burst.
const burstAfter = 250 * time.Millisecond

func (p *Plan) inBurst() bool { return p.burstSince != 0 && p.now.Mono-p.burstSince >= burstAfter }

// checkBurst ends a burst when no job is due. A pod with one worker cannot share it, so the jobs start
// over after each task.
func (p *Plan) checkBurst() {
	taskHasOnlyWorker := p.config.Workers == 1 && p.tasks.Workers() > p.tasks.Reserved()
	if p.waiting.oldest() > p.now.Store || taskHasOnlyWorker {
		p.burstSince = 0
	}
}

// Budget returns how many runs a [Write] of a job may claim. A job that has a group slot or has
// requested one is ahead of the order. Any other job must not pass jobs that wait for the same workers.
func (p *Plan) Budget(spec *jobdef.Spec, aheadOfOrder bool) int {
	switch {
	case !p.MayClaim():
		return 0
	case spec.IsNotification():
		return p.config.Workers - p.receiverOf(spec).active
	case !spec.NeedsWorker():
		return 1
	}

	budget := p.free()
	if spec.ClaimsAhead() {
		budget = p.earlyAllowance()
	}
	switch {
	case aheadOfOrder: // a kept worker may be the job's own
		return budget
	case p.Backlogged() && (budget <= MaxBatch || spec.Group != ""): // a slot would put it ahead of the order
		return 0
	}
	return budget - p.keptForSlots()
}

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
	Behind    bool // a job that does not run yet has been due for more than 20 ms
	Overload  bool // claims are late because the pod or the store cannot keep up
	DueChores int  // all chores, if the first is due
	Grace     clock.Micros
}

// A Load summarizes the plan for the rest of the pod.
type Load struct {
	Backlog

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
		Behind: p.waiting.behind(p.now.Store - 20*clock.Millisecond), Grace: p.Grace(),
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
