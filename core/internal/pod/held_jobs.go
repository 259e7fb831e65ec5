package pod

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A heldJob is a job that the pod keeps in memory, either to claim its due-index entry or because
// it has runs of the job.
type heldJob struct {
	*finder.Job // as last read or written

	events   []step.Event // events that have not been stored yet
	writeBy  clock.Micros // deadline for writing events
	runs     []*heldRun
	outputs  map[uint64]jobtype.Output // output published by runs that are about to be recovered, by fencing token
	change   *change                   // change that is in flight or whose result is unknown
	inFlight bool                      // a store request for this job is in flight
	turn     *dispatch.Task            // set while the pod prepares to claim the job from its lane
	slot     *slots.Request            // the job's latest request, until its run is claimed
	refusals uint8                     // changes that a full store has rejected since the last commit, up to terseAfterRefusals
	lost     bool                      // another pod holds the entry; reset if this pod reads the entry again

	definitionReads uint8  // see awaitDefinition
	taker           string // the session to which the next change hands the job; see releaseWaitingJobs
	listings        listingRequests

	entry        plan.Entry
	waitingSince clock.Micros // when the job first lacked a worker for a further run; 0 if it has not
}

// heldJobs holds the pod's jobs by their record keys.
type heldJobs map[string]*heldJob

func (jobs heldJobs) hold(read *finder.Job) *heldJob {
	job := &heldJob{Job: read}
	job.entry.Job = job
	jobs[read.Rec.Key] = job
	return job
}

// A change is a job's state transition that has not been committed yet. It is resent until the
// store returns a definite result (R1).
type change struct {
	op             *storetype.Op // the store operation, which points into a batch
	state          step.State
	effects        step.Effects
	events         int // number of the job's pending events that the change includes
	session        string
	tries          int           // number of sends that may have been applied
	reserves       bool          // the job may keep a worker until the first response; see reserveDuringWrite
	uncertainSince time.Duration // monotonic time of the first uncertain result
	handoff        bool          // the change is announced so that another pod takes the entry
}

// awaitsStore reports whether the job has a request in flight or a change whose result is unknown.
// No other change of the job may be computed in that time (R11).
func (job *heldJob) awaitsStore() bool { return job.inFlight || job.change != nil }

// needsTurn reports whether only the task dispatcher may give the job a worker.
func (job *heldJob) needsTurn() bool {
	return job.Spec.WaitsInLane() || job.Rec.Queue == keyspace.WaitingQueue
}

// hasEvent reports whether an event of the given type is pending for a claim.
func (job *heldJob) hasEvent(eventType step.EventType, claim string) bool {
	return slices.ContainsFunc(job.events, func(event step.Event) bool { return event.Type == eventType && event.Claim == claim })
}

// returnedEvent returns the event that gives up the claim of a run whose handler has not started.
func returnedEvent(claim string) step.Event {
	return step.Event{Type: step.EventReturned, Claim: claim}
}

// claimableAhead reports whether the entry may be claimed before it is due. The entry must be for
// the schedule's next fire time, and the job must allow early claims (R10).
func (job *heldJob) claimableAhead() bool {
	scheduled := job.State.Mode == step.ModeEnabled && job.State.Cursor != 0
	return scheduled && job.Spec.ClaimsAhead() && job.Due == job.Spec.DueAt(job.State.Cursor)
}
