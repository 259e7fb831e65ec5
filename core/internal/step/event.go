package step

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Env holds every input of a step other than the record and the events. A step reads no clock,
// performs no I/O and uses no randomness.
type Env struct {
	Now       clock.Micros              // the pod's estimate of the store's time
	Since     clock.Micros              // when the pod began to use this clock; earlier claim renewals may have used another clock
	Disturbed clock.Micros              // the latest time at which the pod had no session or a store call failed
	Lead      clock.Micros              // how long before its fire time a trigger may be claimed
	TTL       clock.Micros              // how long a claim is valid without renewal
	Epoch     string                    // the store's epoch; "" if unknown
	Refused   Refusal                   // the latest rollback that has stopped this pod; zero if there was none
	Self      string                    // the pod's session ID; "" for a client
	Free      int                       // how many triggers the pod may claim; 0 for clients and full pods
	Actor     string                    // who made the request, for the audit entry; "" if unknown
	CanRun    bool                      // whether the pod serves the job's queue and has its handler
	GroupWait clock.Micros              // recheck delay while the job's concurrency group is full; otherwise 0
	Park      bool                      // move the job to keyspace.WaitingQueue if it only waits for a group slot
	StoreFull bool                      // the store has no room for a tombstone
	Terse     bool                      // the store has no room for the details of results; see terse.go
	Move      *meta.Move                // the store's latest migration; nil if there was none
	Outputs   map[uint64]jobtype.Output // published output of the runs in Effects.Recovered, by token

	Alive       func(session string) Liveness
	Pods        func(*jobdef.Spec) []string   // returns the sessions of all live pods that can run the job, including this pod
	PodsStale   func(fire clock.Micros) bool  // reports whether the result of Pods may be older than a trigger; may be nil
	Held        func(claim string) bool       // reports whether this pod still holds one of its own claims
	Reconnected func(session string) bool     // reports whether the pod of a dead session has a live one; may be nil
	Cordoned    func(session string) bool     // may be nil
	Declines    func(*jobdef.Spec, *Run) bool // reports whether this pod leaves a due retry or rerun unclaimed; may be nil
	NextClaim   func() string                 // returns a new claim ID
}

// A Refusal records when a store that was rolled back began to reject a pod's writes.
type Refusal struct {
	Epoch string // that the pod was using
	At    clock.Micros
}

// Liveness is the status of a session as seen by one pod.
type Liveness uint8

// Session statuses.
const (
	Unknown Liveness = iota // missing from the pod's view, which may be stale
	Alive
	Dead // permanently ended
)

// An Event is an input to a step, such as a handler result or an administrative request. One step
// can apply several events.
type Event struct {
	RunResult

	Type      EventType
	RequestID string              // deduplicates retries of an administrative request
	Reason    string              // reason for a pause, skip or cancellation
	Params    jobtype.ParamValues // EventRunNow: the values that the user has set

	Run      *Run // EventFinished: the run as it was claimed
	Delivery *Delivery
	Ack      *DeliveryAck
	Job      *jobdef.Job // EventPut: the new definition
	Create   bool        // EventPut: fail if the job already exists
	ReuseID  bool        // EventPut: despite Create, replace a task that has finished
	UniqueID bool        // EventPut: the ID was generated, so no other store has it
	Once     bool        // EventPut: run the job once, immediately, ignoring its schedule
	Task     bool        // EventPut: move a past fire time to the present; EventDelete: also cancel the running attempt
	Debounce Debounce    // EventPut: replace the task, or run it once more
	Saved    *Checkpoint // EventCheckpoint: the new checkpoint
	Source   PutSource
	Fire     clock.Micros
	Until    clock.Micros
	From, To clock.Micros
}

// Debounces reports whether the event puts a debounced task.
func (e *Event) Debounces() bool { return e.Debounce != Debounce{} }

// ReplacesTask reports whether the event enqueues a task even though a finished one has its ID.
func (e *Event) ReplacesTask() bool { return e.ReuseID || e.Debounces() }

// RunResult describes how an attempt ended. Events that only refer to a claim, such as a renewal,
// set just the Claim field.
type RunResult struct {
	Claim     string
	Kind      jobtype.OutcomeKind // Succeeded, Failed, TimedOut or Cancelled
	Permanent bool                // the failure must not be retried
	Uncounted bool                // the handler snoozed, or a shutdown interrupted it; see Run.Uncounted
	After     time.Duration
	Started   clock.Micros
	At        clock.Micros // when the handler returned
	Text      string       // the handler's error message
	Err       error        // the handler's error, which a step only passes on to its effects
	Output    string
	Wrote     int64 // total bytes of output written
}

// EventType identifies the kind of an event.
type EventType uint8

// Event types.
const (
	EventFinished     EventType = iota + 1 // a handler returned
	EventClaimRenewed                      // the owner confirms that it still holds the run
	EventReleased                          // the owner abandons the run, which is recovered as if the pod had died
	EventReturned                          // the owner returns a run that it has not started
	EventPut
	EventPause
	EventResume
	EventDelete
	EventRunNow
	EventBackfill
	EventEndBackfills
	EventCancel
	EventRemovedFromSource // the job's source file was applied and does not contain the job
	EventSkip
	EventUnskip
	EventDelivery    // an upstream job delivers runs
	EventDeliveryAck // downstream jobs acknowledge a delivery
	EventFence       // the record must be written, so that an earlier write that is still on its way fails
	EventWake        // the record may need a step although no due-index entry says so
	EventCheckpoint  // a handler saves a checkpoint
	EventSkipPassed  // overdue fire times may have run in another store
	EventRetryNow    // a task stops waiting for its next attempt
)

// PutSource holds the options of a put that are not part of the definition.
type PutSource struct {
	Name      string
	RemovedAt clock.Micros      // becomes jobdef.Spec.RemovedAt
	Past      bool              // store a one-off job as finished if its time has passed
	Progress  *jobtype.Progress // initial progress; used only if the put creates the job
	Inherited *Inheritance      // from the job with the former ID; used only if the put creates the job
	Paused    *jobtype.Paused   // if not nil, pause the job
}

// SourceOf returns the options of a put that does not come from the job's file, and so changes nothing
// about the job's relation to that file.
func SourceOf(spec *jobdef.Spec) PutSource {
	return PutSource{Name: spec.Source, RemovedAt: spec.RemovedAt}
}

// Effects holds the results of a step other than the new state.
type Effects struct {
	Changed       bool         // the state changed and must be written
	Due           clock.Micros // when the record needs its next step; 0 means never
	Queue         string       // internal queue of the due index that must list the record; "" for the job's own queue
	Start         []Run        // runs that this pod starts after the commit
	Ended         []EndedRun   // new outcomes, in order
	Retries       []RetriedRun // runs that this step scheduled for another attempt
	Refused       []Event      // completions rejected because their claim is gone
	Spec          *jobdef.Spec // new definition to write; nil if unchanged
	Fire          clock.Micros // fire time of the manual trigger that the step created
	Err           error        // why a request was rejected; if set, nothing may be written
	NeedsSessions bool         // nothing was decided; the caller must read the sessions and step again
	NeedsPods     bool         // an every_pod trigger waits; the caller must update Env.Pods and step again
	NeedsTicket   bool         // the task has a new place; the caller must call SetTicket before it writes
	Remaining     []Event      // events that exceeded the step's budget; the caller must step again
	Remove        bool         // the record can be deleted from the store
	Discarded     bool         // the record has become a marker, which has no history
	Terse         bool         // copied from Env.Terse
	Replaced      bool         // a debounced put has replaced a task that had not started
	Outbox        *ChainState  // outbox that the pod delivers after the commit
	Past          clock.Micros // fire time of a one-off job that was not stored because it is too old
	Recovered     []uint64     // tokens of runs taken from other pods; step again with Env.Outputs to keep their output
	Action        string       // the audited action that the step has carried out, if any
	Announce      bool         // other pods must be notified of the change

	Params jobtype.ParamValues // all values of the manual trigger that the step created
}

// A RetriedRun is a run that a step has scheduled for another attempt.
type RetriedRun struct {
	Run

	Err error // RunResult.Err of the attempt that ended
}

// An EndedRun is an outcome that a step has produced and that is not yet in the history.
type EndedRun struct {
	Run     Run // for a skipped range, Run.Fire is the first fire time
	Through clock.Micros
	Count   int
	Kind    jobtype.OutcomeKind
	Work    jobtype.Work
	Session string
	Start   clock.Micros
	End     clock.Micros
	Reason  string
	Error   string
	Err     error // RunResult.Err; not stored
	Output  string
	Wrote   int64
	Seq     uint64 // sequence number among the job's outcomes
}

// hasDetails reports whether the outcome has data that a RecentOutcome cannot hold: an error, a
// reason, output, parameter values, earlier attempts or the nominal time of a backfill.
func (o *EndedRun) hasDetails() bool {
	hasText := o.Output != "" || o.Reason != "" || o.Run.Params != "" || len(o.Run.PastAttempts) > 0
	return o.Kind != jobtype.Succeeded || hasText || o.Run.Cause == jobtype.CauseBackfill
}

// SpecOr returns the new definition, or old if the step did not change the definition.
func (effects *Effects) SpecOr(old *jobdef.Spec) *jobdef.Spec { return cmp.Or(effects.Spec, old) }
