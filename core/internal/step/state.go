package step

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Mode specifies whether a job is enabled, paused or deleted.
type Mode uint8

// Job modes.
const (
	ModeEnabled Mode = iota
	ModePaused
	ModeDeleted // a tombstone, which stops a re-created job from repeating fire times
)

// A State is the mutable part of a job's record. Every list in it has a maximum length. The JSON
// names document the stored format, which codec_state.go implements.
type State struct {
	Format  int    `json:"f"`
	SpecRev uint64 `json:"r"`           // revision of the definition, which is written atomically with the state
	Epoch   string `json:"e,omitempty"` // store epoch at the last step

	Compact bool `json:"-"` // the record has the compact encoding; see codec.go

	Mode        Mode         `json:"m,omitempty"`
	PauseReason string       `json:"why,omitempty"`   // reason given for the pause
	Since       clock.Micros `json:"since,omitempty"` // start of the pause, or else see restartSuccessTimer
	Until       clock.Micros `json:"until,omitempty"` // end of the pause; 0 means until resumed
	RemoveAt    clock.Micros `json:"g,omitempty"`     // when the tombstone of a deleted job or the marker of a task is removed

	Cursor        clock.Micros `json:"c,omitempty"`  // next undecided fire time, always after Last; 0 means none
	Last          clock.Micros `json:"l,omitempty"`  // latest decided fire time; survives edits, deletion and re-creation
	Manual        clock.Micros `json:"ma,omitempty"` // latest fire time given to a manual trigger
	BusySince     clock.Micros `json:"b,omitempty"`  // during a run, earlier fire times are backlog and later ones are overlaps
	OverlapUntil  clock.Micros `json:"ov,omitempty"` // undecided fire times up to this time overlapped a run that has ended
	Token         uint64       `json:"t,omitempty"`  // latest fencing token
	Claimed       uint64       `json:"cl,omitempty"` // scheduled triggers claimed or queued since creation; limited by MaxRuns
	Seq           uint64       `json:"s,omitempty"`  // number of outcomes recorded; a skipped range counts once
	SuccessFire   clock.Micros `json:"ls,omitempty"` // latest fire time whose run succeeded
	WorkTime      clock.Micros `json:"wt,omitempty"` // time for which the latest regular run worked, if it failed or was backfilled
	IntervalStart clock.Micros `json:"iv,omitempty"` // when the current interval of an "after completion" schedule began
	Holder        string       `json:"h,omitempty"`  // session that holds the job's due-index entry, overriding the assignment
	Lane          string       `json:"w,omitempty"`  // the encoded lane.Label while the record is in a lane; the queue of a failed task
	Place         Place        `json:"pl,omitzero"`  // set for an ordered task, and for an edited task of a group

	Runs       []Run           `json:"runs,omitempty"` // live runs, at most simswitch.MaxLiveRuns
	Backfills  []BackfillRange `json:"bf,omitempty"`   // backfills in progress, at most maxBackfills
	RequestIDs []string        `json:"acts,omitempty"` // IDs of recent requests, which make retries idempotent
	Audit      []auditEntry    `json:"by,omitempty"`   // recent audit entries, oldest first, at most MaxAuditEntries
	Recent     []RecentOutcome `json:"o,omitempty"`    // recent outcomes, oldest first
	Counts     Counts          `json:"n"`

	Checkpoint *Checkpoint `json:"cp,omitempty"` // nil unless a handler has saved a checkpoint; immutable
	Chain      *ChainState `json:"fo,omitempty"` // nil unless the job has upstream or downstream jobs
	Join       Join        `json:"jn,omitempty"` // unused successes of required upstream jobs
	Transit    *Transit    `json:"mv,omitempty"` // nil except around a migration or a restore

	IrregularFailure *IrregularFailure `json:"xf,omitempty"` // immutable; see [State.CurrentIrregularFailure]

	JoinHeldFrom clock.Micros `json:"jh,omitempty"` // backfilled rounds from this nominal time on wait for an earlier run
	JoinCheck    *JoinCheck   `json:"jc,omitempty"` // nil unless a join downstream is full or has unpaired rounds

	// The following fields have no JSON keys of their own. They are stored together under the "ext"
	// key of the encoded state (see the extension type). To change one of these fields, assign a
	// new value; do not modify the old value in place.
	Rollouts   []rollout    `json:"-"`
	Skips      *skips       `json:"-"`
	Failure    *PodFailure  `json:"-"`
	OldSuccess clock.Micros `json:"-"` // end time of the last success, if Recent does not contain it

	streak streakMark // stored as "fs"; see [State.FailureStreak]
	extra  []rawField // unknown fields from a newer build, preserved unchanged
}

// A rawField is a top-level state field that this build does not know.
type rawField struct {
	name  string
	value []byte // raw JSON
}

// Maximum lengths of the lists in a State.
const (
	maxBackfills    = 8
	MaxRequestIDs   = 8
	MaxAuditEntries = 8
)

// A Run is a trigger that has no outcome yet. A run without a claim is waiting for its retry time,
// for another run to end, or for a pod to claim it.
type Run struct {
	Fire      clock.Micros  `json:"f"`
	Nominal   clock.Micros  `json:"n,omitempty"`
	Attempt   int           `json:"a"`
	Takeovers int           `json:"k,omitempty"` // number of takeovers from dead pods
	Cause     jobtype.Cause `json:"c,omitempty"` // stored as a number
	Claim     string        `json:"id,omitempty"`
	Token     uint64        `json:"t,omitempty"`
	At        clock.Micros  `json:"at,omitempty"` // when the run was claimed
	Due       clock.Micros  `json:"d"`            // earliest start of a waiting run, or expiry of the claim
	Cancel    string        `json:"x,omitempty"`  // reason for a requested cancellation; "" if none

	Uncounted    int                 // attempts that used neither a retry nor a takeover; stored in the extension
	Retired      *retirement         // nil unless the run belongs to a replaced definition; stored in the extension
	Origin       *origin             // upstream run that triggered this run; stored by appendOrigins
	PastAttempts []PastAttempt       // most recent earlier attempts; stored by appendPastAttempts
	Params       jobtype.ParamValues // set for a manual run of a job with parameters; stored by encodeParams
}

// Owner returns the session that holds the run, or "" if the run is waiting. A claim ID has the
// form "session.number".
func (r *Run) Owner() string { return ClaimOwner(r.Claim) }

// ClaimOwner returns the session that holds the claim with the given ID.
func ClaimOwner(claim string) string {
	s, _, _ := strings.Cut(claim, ".")
	return s
}

// carryOverClaim returns the ID that a claim gets when it moves to session. The result has the form
// "session.originalID", so the pod can still find its run by the original ID.
func carryOverClaim(claim, session string) string { return session + "." + OriginalClaimID(claim) }

// OriginalClaimID returns the ID that a claim had before any call to carryOverClaim.
func OriginalClaimID(claim string) string {
	if _, rest, _ := strings.Cut(claim, "."); strings.Contains(rest, ".") {
		return rest
	}
	return claim
}

// Manual reports whether the run was triggered by a request, a backfill or an upstream job, and not
// by the schedule.
func (r *Run) Manual() bool {
	return r.Cause == jobtype.CauseManual || r.Cause == jobtype.CauseBackfill
}

// customized reports whether the run has other parameter values than the defaults, and so does other
// work than a scheduled run.
func (r *Run) customized(spec *jobdef.Spec) bool {
	return r.Params != "" && r.Params != spec.DefaultValues()
}

// DueAt returns when the run's trigger is due.
func (r *Run) DueAt(spec *jobdef.Spec) clock.Micros {
	if r.Manual() {
		return r.Fire
	}
	return spec.DueAt(r.Fire)
}

// Fresh reports whether the run is waiting for its first attempt.
func (r *Run) Fresh() bool { return r.Claim == "" && r.Attempt == 1 && r.Takeovers == 0 }

// queuedManual reports whether the run is a manual trigger that waits for its first attempt.
func (r *Run) queuedManual() bool { return r.Fresh() && r.Manual() }

// queuedScheduled reports whether the run is a scheduled trigger that waits for its first attempt.
func (r *Run) queuedScheduled() bool { return r.Fresh() && !r.Manual() }

// PodOf returns the session that an every_pod run belongs to. This is the owner of the claim or,
// while the run waits for a retry, the session of the previous attempt.
func (r *Run) PodOf() string {
	if n := len(r.PastAttempts); r.Claim == "" && n > 0 {
		return r.PastAttempts[n-1].Session
	}
	return r.Owner()
}

// A BackfillRange is a backfill in progress. It is stored as a time range with a cursor, never as a
// list of fire times.
type BackfillRange struct {
	Next clock.Micros `json:"n"` // next fire time to run
	To   clock.Micros `json:"to"`

	// The Schedule field keeps a copy of the job's schedule from the time of the backfill request.
	// The copy is made only when an edit changes Job.Schedule, Job.NotBefore or Job.NotAfter. Until
	// then, the field is empty.
	Schedule string `json:"s,omitempty"`

	From clock.Micros `json:"from,omitempty"` // start of the whole range; 0 if unknown
}

// A RecentOutcome is the summary of an outcome that is stored in the state. Any details are stored
// in the record's history, in the slot that SlotOf returns.
type RecentOutcome struct {
	Fire       clock.Micros
	Start      clock.Micros // 0 if the run never started
	End        clock.Micros
	Through    clock.Micros
	Count      int // number of fire times; 1 except for a skipped range
	Attempt    int
	Session    string // set only for every_pod jobs and jobs that fire at most once a minute
	Kind       jobtype.OutcomeKind
	HasDetails bool         // whether the history has more details
	Work       jobtype.Work // always RegularWork for a task; stored by appendWorks
}

// Duration returns how long the run took, or the maximum duration if the run never started.
func (o *RecentOutcome) Duration() clock.Micros {
	if o.Start == 0 {
		return math.MaxInt64
	}
	return o.End - o.Start
}

// Counts is the stored form of core.Counts. It omits Pending, which is the number of live runs.
type Counts struct {
	Fires, Succeeded, Failed, TimedOut, Cancelled, Lost, SkippedMisfire, SkippedOverlap uint64
}

// Outcomes returns the number of fire times that have an outcome.
func (c *Counts) Outcomes() uint64 {
	return c.Succeeded + c.Failed + c.TimedOut + c.Cancelled + c.Lost + c.SkippedMisfire + c.SkippedOverlap
}

func (c *Counts) of(kind jobtype.OutcomeKind) *uint64 {
	switch kind {
	case jobtype.Succeeded:
		return &c.Succeeded
	case jobtype.Failed:
		return &c.Failed
	case jobtype.TimedOut:
		return &c.TimedOut
	case jobtype.Cancelled:
		return &c.Cancelled
	case jobtype.Lost:
		return &c.Lost
	case jobtype.SkippedMisfire:
		return &c.SkippedMisfire
	case jobtype.SkippedOverlap:
		return &c.SkippedOverlap
	}
	panic("core: unknown outcome kind: " + kind.String())
}

// find returns the live run with that fire time, or nil.
func (state *State) find(fire clock.Micros) *Run {
	for i := range state.Runs {
		if state.Runs[i].Fire == fire {
			return &state.Runs[i]
		}
	}
	return nil
}

// ByClaim returns the run with the given original claim ID, or nil if there is none.
func (state *State) ByClaim(id string) *Run {
	if i := state.claimIndex(id); i >= 0 {
		return &state.Runs[i]
	}
	return nil
}

// claimIndex returns the index of the run with the given original claim ID, or -1 if there is none.
func (state *State) claimIndex(id string) int {
	for i := range state.Runs {
		if id != "" && OriginalClaimID(state.Runs[i].Claim) == id {
			return i
		}
	}
	return -1
}

// PresumedLost returns the index of the recent outcome that records run as lost, or -1 if there is
// none.
func (state *State) PresumedLost(run *Run) int {
	return slices.IndexFunc(state.Recent, func(o RecentOutcome) bool {
		return o.Kind == jobtype.Lost && o.Fire == run.Fire && o.Attempt == run.Attempt
	})
}

// A PastAttempt is the form in which the state stores a [jobtype.Attempt].
type PastAttempt struct {
	Attempt int                 `json:"a"`
	Kind    jobtype.OutcomeKind `json:"k"` // stored as a number
	Session string              `json:"s,omitempty"`
	Start   clock.Micros        `json:"b,omitempty"` // 0 if unknown
	End     clock.Micros        `json:"e,omitempty"`
	Next    clock.Micros        `json:"d,omitempty"` // earliest start of the next attempt
	Error   string              `json:"x,omitempty"`
	Output  string              `json:"o,omitempty"`
}

// Past attempts are rewritten with every change to the job's state, so their size is limited. Each
// run keeps at most maxPastAttempts attempts. The attempts of all live runs together take at most
// pastAttemptsBytes when encoded.
const (
	maxPastAttempts    = 10
	pastAttemptsBytes  = 8 << 10
	latestAttemptBytes = 1 << 10 // limit for the latest attempt's output, and for its error
	olderAttemptBytes  = 256     // the same limit for earlier attempts
)

// HasOutbox reports whether the job has outbox entries that are not acknowledged yet.
func (state *State) HasOutbox() bool { return state.Chain != nil && len(state.Chain.Outbox) > 0 }

// HasClaim reports whether any run of the job is claimed.
func (state *State) HasClaim() bool {
	return slices.ContainsFunc(state.Runs, func(r Run) bool { return r.Claim != "" })
}

// Idle reports whether the job has no pending work and no future fire times. A paused job is never
// idle.
func (state *State) Idle() bool {
	pending := len(state.Runs)+len(state.Backfills)+len(state.Rollouts) > 0 || state.HasOutbox()
	return state.Mode != ModePaused && state.Cursor == 0 && !pending
}

// RunningHandlers returns the number of claimed runs whose fire time has been reached.
func (state *State) RunningHandlers(now clock.Micros) int {
	n := 0
	for i := range state.Runs {
		if r := &state.Runs[i]; r.Claim != "" && r.Fire <= now {
			n++
		}
	}
	return n
}

// Check verifies the invariants that must hold after every step. The main invariant is that every
// counted fire time has either an outcome or a live run.
func (state *State) Check() error {
	tooMuchWork := len(state.Runs) > simswitch.MaxLiveRuns || len(state.Backfills) > maxBackfills
	tooManyRequests := len(state.RequestIDs) > MaxRequestIDs || len(state.Audit) > MaxAuditEntries
	switch {
	case state.Counts.Fires != state.Counts.Outcomes()+uint64(len(state.Runs)):
		return fmt.Errorf("the job's counters are inconsistent: the number of fire times (%d) is not the sum of outcomes (%d) and live runs (%d)",
			state.Counts.Fires, state.Counts.Outcomes(), len(state.Runs))
	case state.Cursor != 0 && state.Cursor <= state.Last && !simswitch.BreakNoLast:
		return fmt.Errorf("the job's next fire time (%s) is not later than its last processed fire time (%s)",
			state.Cursor.Time().Format(time.RFC3339Nano), state.Last.Time().Format(time.RFC3339Nano))
	case tooMuchWork || tooManyRequests:
		return fmt.Errorf("the job's state exceeds a size limit; it holds %d runs, %d backfills and %d request IDs",
			len(state.Runs), len(state.Backfills), len(state.RequestIDs))
	}
	return nil
}

// An outboxEntry describes an ended run that some downstream jobs have not accepted yet.
type outboxEntry struct {
	ID       clock.Micros        `json:"id"`          // increases, even across re-creation of the job
	Fire     clock.Micros        `json:"f"`           // the run's fire time
	Nominal  clock.Micros        `json:"n,omitempty"` // the run's nominal time
	Kind     jobtype.OutcomeKind `json:"k"`
	Corrects jobtype.OutcomeKind `json:"w,omitempty"` // the outcome that Kind corrects; its downstream jobs were already triggered
	Depth    int                 `json:"d"`           // the run's origin.depth plus one
	Entry    int                 `json:"e,omitempty"` // the run's origin.entry
	AllPods  bool                `json:"p,omitempty"` // the run completes a success of an every_pod job on all pods
	Backfill bool                `json:"b,omitempty"` // see Run.FromBackfill
	To       []string            `json:"-"`           // the remaining downstream jobs; stored in the extension
}

// ChainState holds a job's outbox and its receipts from upstream jobs. It is immutable, so a step
// that changes it makes a copy.
type ChainState struct {
	Newest      clock.Micros      `json:"id,omitempty"` // ID of the newest outbox entry
	RedeliverAt clock.Micros      `json:"at,omitempty"` // when the outbox is delivered next
	Outbox      []outboxEntry     `json:"o,omitempty"`
	Receipts    []DeliveryReceipt `json:"t,omitempty"` // least recently used first

	// The following fields have no JSON keys of their own. They are stored together under the "ext"
	// key of the encoded state (see the extension type).
	Sent  clock.Micros `json:"-"` // the sequence number of the latest outgoing delivery
	Floor clock.Micros `json:"-"` // incoming deliveries without a receipt need a higher sequence number
}

// A DeliveryReceipt records the newest outbox entry accepted from an upstream job.
type DeliveryReceipt struct {
	Job string       `json:"j"`
	ID  clock.Micros `json:"id"`
}

// An origin is the upstream run that triggered a run.
type origin struct {
	job   string
	fire  clock.Micros
	depth int // how much of maxCycleRuns the chain has used; 0 outside cycles
	entry int // the entryHash during the first lap of a cycle, otherwise 0

	backfill bool // see Run.FromBackfill
}

// An auditEntry is the form in which the state stores a core.Act.
type auditEntry struct {
	At     clock.Micros `json:"at"`
	Action string       `json:"d"`
	Actor  string       `json:"by"`
	Fire   clock.Micros `json:"f,omitempty"` // fire time that was started or cancelled, or the last one skipped
}
