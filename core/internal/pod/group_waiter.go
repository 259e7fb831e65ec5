package pod

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/slots"
)

// describeWaiter completes a slot request with everything in which jobs and tasks differ.
func (job *heldJob) describeWaiter(request *slots.Request) {
	if job.turn != nil {
		request.Waiter = taskWaiter{job.turn}
		request.Series = job.turn.Lane() // a slot that passes from one task to the next does not starve the lane
		request.Passes = true
		return
	}
	request.Waiter = jobWaiter{job}
	request.Series = job.Rec.Key
	request.Recurs = true
	request.Budgeted = true
}

// aheadOfOrder reports whether the job has a slot or has requested one.
func (job *heldJob) aheadOfOrder() bool { return job.slot.Pending() || job.slot.Reserved() }

// A taskWaiter is a slots.Waiter whose successors are the other tasks of its lane.
type taskWaiter struct{ *dispatch.Task }

func (w taskWaiter) Claiming() bool { return w.Stage() == dispatch.Claiming }
func (w taskWaiter) Yields() bool   { return w.Stage() == dispatch.Granted }
func (w taskWaiter) Gone() bool     { return w.Stage() == dispatch.Gone }

// A jobWaiter is a slots.Waiter that stays on this pod, has no successors and yields to nothing.
type jobWaiter struct{ job *heldJob }

func (w jobWaiter) Claiming() bool               { return w.job.awaitsStore() }
func (jobWaiter) Yields() bool                   { return false }
func (jobWaiter) Shared() bool                   { return false }
func (jobWaiter) Outranked() bool                { return false }
func (jobWaiter) Gone() bool                     { return false }
func (jobWaiter) HasSuccessor(clock.Micros) bool { return false }
func (jobWaiter) SuccessorHasWorker() bool       { return false }
