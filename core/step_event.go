package core

import "time"

// stepEnv holds every input of a step other than the record and the events. A step reads no clock,
// performs no I/O and uses no randomness.
type stepEnv struct {
	Now       micros            // the pod's estimate of the store's time
	Since     micros            // when the pod adopted this clock; earlier claim renewals may have used another clock
	Disturbed micros            // the latest time at which the pod had no session or a store call failed
	Lead      micros            // how long before its fire time a trigger may be claimed
	TTL       micros            // how long a claim is valid without renewal
	Epoch     string            // the store's epoch; "" if unknown
	Self      string            // the pod's session ID; "" for a client
	Free      int               // how many triggers the pod may claim; 0 for clients and full pods
	Actor     string            // who made the request, for the audit entry; "" if unknown
	CanRun    bool              // whether the pod serves the job's queue and has its handler
	GroupWait micros            // recheck delay while the job's concurrency group is full; otherwise 0
	Park      bool              // move the job to the waitingQueue if it only waits for a group slot
	StoreFull bool              // the store has no room for a tombstone
	Move      *move             // the store's latest migration; nil if there was none
	Outputs   map[uint64]Output // published output of the runs in effects.Recovered, by token

	Alive       func(session string) liveness
	Pods        func(*spec) []string      // returns the sessions of all live pods that can run the job, including this pod
	Held        func(claim string) bool   // reports whether this pod still holds one of its own claims
	Reconnected func(session string) bool // reports whether the pod of a dead session has a live one; may be nil
	Cordoned    func(session string) bool // may be nil
	NextClaim   func() string             // returns a new claim ID
}

// liveness is the status of a session as seen by one pod.
type liveness uint8

const (
	unknown liveness = iota // missing from the pod's view, which may be stale
	alive
	dead // permanently ended
)

// An event is an input to a step, such as a handler result or an administrative request. One step
// can apply several events.
type event struct {
	runResult

	typ       eventType
	requestID string // deduplicates retries of an administrative request
	reason    string // reason for a pause, skip or cancellation

	run      *run // evFinished: the run as it was claimed
	delivery *delivery
	ack      *deliveryAck
	job      *Job        // evPut: the new definition
	create   bool        // evPut: fail if the job already exists
	uniqueID bool        // evPut: the ID was generated, so no other store has it
	once     bool        // evPut: run the job once, immediately, ignoring its schedule
	task     bool        // evPut: move a past fire time to the present; evDelete: also cancel the running attempt
	saved    *checkpoint // evCheckpoint: the new checkpoint
	source   putSource
	fire     micros
	until    micros
	from, to micros
}

// runResult describes how an attempt ended. Events that only refer to a claim, such as a renewal,
// set just the claim field.
type runResult struct {
	claim     string
	kind      OutcomeKind // Succeeded, Failed, TimedOut or Cancelled
	permanent bool        // the failure must not be retried
	uncounted bool        // the handler snoozed, or a shutdown interrupted it; see run.Uncounted
	after     time.Duration
	started   micros
	at        micros // when the handler returned
	text      string // the handler's error message
	output    string
	wrote     int64 // total bytes of output written
}

// eventType identifies the kind of an event.
type eventType uint8

const (
	evFinished     eventType = iota + 1 // a handler returned
	evClaimRenewed                      // the owner confirms that it still holds the run
	evReleased                          // the owner abandons the run, which is recovered as if the pod had died
	evReturned                          // the owner returns a run that it has not started
	evPut
	evPause
	evResume
	evDelete
	evRunNow
	evBackfill
	evEndBackfills
	evCancel
	evRemovedFromSource // the job's source file was applied and does not contain the job
	evSkip
	evUnskip
	evDelivery    // an upstream job delivers runs
	evDeliveryAck // downstream jobs acknowledge a delivery
	evFence       // the record must be written, so that an earlier write that is still on its way fails
	evWake        // the record may need a step although no due-index entry says so
	evCheckpoint  // a handler saves a checkpoint
	evSkipPassed  // overdue fire times may have run in another store
)

// putSource holds the options of a put that are not part of the definition.
type putSource struct {
	name     string
	past     bool      // store a one-off job as finished if its time has passed
	progress *Progress // initial progress; used only if the put creates the job
	paused   *Paused   // if not nil, pause the job
}

// effects holds the results of a step other than the new state.
type effects struct {
	Changed       bool        // the state changed and must be written
	Due           micros      // when the record needs its next step; 0 means never
	Queue         string      // internal queue of the due index that must list the record; "" for the job's own queue
	Start         []run       // runs that this pod starts after the commit
	Ended         []endedRun  // new outcomes, in order
	Retries       []run       // runs that this step scheduled for another attempt
	Refused       []event     // completions rejected because their claim is gone
	Spec          *spec       // new definition to write; nil if unchanged
	Fire          micros      // fire time of the manual trigger that the step created
	Err           error       // why a request was rejected; if set, nothing may be written
	NeedsSessions bool        // nothing was decided; the caller must read the sessions and step again
	Remaining     []event     // events that exceeded the step's budget; the caller must step again
	Remove        bool        // the record can be deleted from the store
	Outbox        *chainState // outbox that the pod delivers after the commit
	Past          micros      // fire time of a one-off job that was not stored because it is too old
	Rollout       bool        // a new every_pod trigger has pods that wait
	Recovered     []uint64    // tokens of runs taken from other pods; step again with env.Outputs to keep their output
	Action        string      // the audited action that the step has carried out, if any
	Announce      bool        // other pods must be notified of the change
}

// An endedRun is an outcome that a step has produced and that is not yet in the history.
type endedRun struct {
	Run     run // for a skipped range, Run.Fire is the first fire time
	Through micros
	Count   int
	Kind    OutcomeKind
	Session string
	Start   micros
	End     micros
	Reason  string
	Error   string
	Output  string
	Wrote   int64
	Seq     uint64 // sequence number among the job's outcomes
}

// hasDetails reports whether the outcome has data that a recentOutcome cannot hold: an error, a
// reason, output, earlier attempts or the nominal time of a backfill.
func (o *endedRun) hasDetails() bool {
	return o.Kind != Succeeded || o.Output != "" || o.Reason != "" || len(o.Run.PastAttempts) > 0 || o.Run.Cause == CauseBackfill
}

// specOr returns the new definition, or old if the step did not change the definition.
func (ef *effects) specOr(old *spec) *spec {
	if ef.Spec != nil {
		return ef.Spec
	}
	return old
}
