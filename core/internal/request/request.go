package request

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Request is a client operation on a job. The client applies the request's events directly to the
// job's record.
type Request struct {
	Verb, Id  string
	requestID string // unique ID, stored in the record to show that the request was applied
	Key       string // idempotency key of a manual run; usually empty
	Server    string // store server whose data the request is based on and that must apply it; empty means any
	Events    []step.Event
	MakeEvent func(*jobdef.Spec) (step.Event, error) // if set, builds the event from the current definition on every attempt
	Makes     step.EventType                         // EventPut if MakeEvent changes the definition, which needs a higher role
	Creates   bool                                   // MakeEvent may create the job
	Deletes   bool                                   // MakeEvent only deletes the job, so it accepts an unreadable definition
	InBulk    bool                                   // the outcomes are not stored, because so many would displace all other incidents
	calendars *CalendarCache                         // calendars of the jobs that the request puts
	Assumed   []jobtype.Calendar                     // calendars that a dry run would have created
	Owner     *Owner                                 // set if the request comes from PutAll
	Preview   bool                                   // the request is the dry run of a put
	Ticket    *SharedTicket                          // nil until the request needs a ticket, unless it shares one
	MinTicket clock.Micros                           // the ticket must not be below this start time, once it has passed

	rec           storetype.Record
	seal          *meta.Seal // set if the record is sealed; spec is then nil
	State         step.State
	Spec          *jobdef.Spec
	Next          step.State
	Now           clock.Micros // time at which next was computed
	Effects       step.Effects
	Fire          clock.Micros          // fire time of the trigger that the request created
	Backfills     []jobtype.Fill        // the backfills that were ended
	audit         *admintype.AuditEntry // entry for the change that was sent last, unless that change was rejected
	Err           error
	needsSessions bool // the state transition needs to know which sessions are alive
	done          bool
	StoreFull     bool // the store had no room for the deleted job's tombstone

	unreported *unreportedWrite // the change that was sent last, unless that change was rejected

	began       clock.Reading // when the request started to compute its write
	Lost        *lostWrite    // set if an earlier write may have been applied
	unconfirmed *unconfirmed
}

// forgetRejected discards the audit entry and the events of a change that the store has rejected.
func (req *Request) forgetRejected() {
	req.audit = nil
	req.unreported = nil
}

// New returns a request that applies one event to the job with the given ID.
func New(verb, id string, event step.Event) *Request {
	req := &Request{Verb: verb, Id: id, requestID: keyspace.NewID()}
	event.RequestID = req.requestID
	req.Events = []step.Event{event}
	return req
}

// NewPut returns a request that puts a job. A put is idempotent, so it needs no request ID.
func NewPut(j *jobdef.Job) *Request {
	return &Request{Verb: "put", Id: j.ID, Events: []step.Event{{Type: step.EventPut, Job: j}}}
}

// NewForJob returns a request whose event depends on the current record of a job. The request
// fails with ErrNotFound if the job does not exist.
func NewForJob(verb, id string, makeEvent func(*jobdef.Spec, *step.State) (step.Event, error)) *Request {
	req := New(verb, id, step.Event{})
	req.MakeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		if spec == nil {
			return step.Event{}, errs.ErrNotFound
		}
		return makeEvent(spec, &req.State)
	}
	return req
}

// Wrap adds the operation and the job's ID to an error, which may be nil.
func (req *Request) Wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s job %q: %w", req.Verb, req.Id, err)
}

// Version returns the version of the record that MakeEvent sees.
func (req *Request) Version() uint64 { return req.rec.Version }

// read decodes the job's current record into the request.
func (req *Request) read(rec *storetype.Record) error {
	req.rec = *rec
	req.State, req.Spec = step.DecodeRecord(rec)
	req.seal, _ = meta.Unseal(rec)
	if req.Spec == nil || req.Spec.Problem == nil {
		return nil
	}
	if req.Spec.Newer || !req.replaces() {
		return req.Wrap(req.Spec.Problem)
	}
	return nil
}

// replaces reports whether the request only deletes or replaces the job, and so does not need to
// read the stored definition.
func (req *Request) replaces() bool {
	needsDefinition := func(event step.Event) bool { return event.Type != step.EventDelete && event.Type != step.EventPut }
	return req.Deletes || req.MakeEvent == nil && !slices.ContainsFunc(req.Events, needsDefinition)
}

// repeatsUnsupported reports whether the request only puts the stored definition of a job that needs
// a feature that this build lacks.
func (req *Request) repeatsUnsupported() bool {
	if req.Spec == nil || req.Spec.Problem == nil || req.State.Mode == step.ModeDeleted || len(req.Events) != 1 {
		return false
	}
	event := &req.Events[0]
	plainPut := event.Type == step.EventPut && !event.Create && !event.Debounces() && event.Source.Paused == nil
	return plainPut && jobdef.RepeatsUnsupported(req.rec.Spec, event.Job)
}

// prepare builds the request's event from the current definition and resolves the calendars of the
// jobs that it puts.
func (req *Request) prepare() error {
	if req.MakeEvent != nil {
		spec := req.Spec
		if req.State.Mode == step.ModeDeleted {
			spec = nil
		}
		event, err := req.MakeEvent(spec)
		if err != nil {
			return err
		}
		event.RequestID = req.requestID
		req.Events = []step.Event{event}
	}
	return req.resolveDays()
}

// step computes the request's state transition. It returns the operation to write, and false if
// there is nothing to write.
func (req *Request) step(env step.Env, access authz.Access) (storetype.Op, bool) {
	req.needsSessions = false
	req.Now = env.Now
	env.StoreFull = req.StoreFull
	if err := req.admit(env.Move, access); err != nil {
		req.Err = req.Wrap(err)
		return storetype.Op{}, false
	}

	if req.repeatsUnsupported() {
		req.Next, req.Effects = req.State, step.Effects{}
		return storetype.Op{}, false
	}

	req.Next, req.Effects = step.Apply(req.Spec, req.State, req.Events, env)
	req.respectOwner()
	req.Backfills = nil
	if len(req.Next.Backfills) == 0 {
		req.Backfills = step.BackfillsOf(req.Spec, &req.State)
	}
	if req.Effects.Fire != 0 {
		req.Fire = req.Effects.Fire
	}
	switch {
	case req.Effects.NeedsSessions:
		req.needsSessions = true
		return storetype.Op{}, false
	case req.Effects.Err != nil:
		req.Err = req.Wrap(req.Effects.Err)
		return storetype.Op{}, false
	case !req.Effects.Changed && !req.Effects.Remove:
		return storetype.Op{}, false
	}

	req.addReceipt()
	spec := req.Effects.SpecOr(req.Spec)
	op := step.RecordOp(req.rec, spec, &req.Effects, step.NoPod)
	if req.InBulk && req.Next.Mode == step.ModeDeleted {
		op.History = nil
	}
	if req.Effects.Spec != nil && !op.Delete {
		b, err := step.EncodeSpec(spec, &req.Next)
		if err != nil {
			req.Err = req.Wrap(err)
			return storetype.Op{}, false
		}
		op.New.Spec = b
	}
	if !op.Delete {
		op.New.State = step.EncodeState(&req.Next)
		op.History = req.eraseOutputs(req.Spec, op.History)
	}
	op.Announce = !req.quiet(env.Now)
	req.audit = req.auditEntry(&env)
	req.unreported = req.unreportedWrite(&op, env.Now)
	return op, true
}

// eraseOutputs prepends history entries that overwrite the stored handler output when a request
// deletes a job. The job's tombstone remains for several minutes, and the output should not remain
// readable during that time.
func (req *Request) eraseOutputs(spec *jobdef.Spec, history []storetype.Entry) []storetype.Entry {
	if req.Next.Mode != step.ModeDeleted || req.State.Mode == step.ModeDeleted {
		return history
	}
	var lines []storetype.Entry
	state := &req.State
	keep := spec.HistorySize()
	room := storetype.MaxEntries - len(history)
	for i := len(state.Recent) - 1; i >= 0 && keep > 0; i-- {
		back := uint64(len(state.Recent) - i)
		if r := &state.Recent[i]; r.HasDetails && back <= state.Seq && len(lines) < room {
			o := step.SummaryOutcome(spec, r)
			lines = append(lines, storetype.Entry{Slot: step.SlotOf(state.Seq-back, keep), Time: r.End.Time(), Data: step.EncodeBrief(&step.StoredOutcome{Outcome: o})})
		}
	}
	return append(lines, history...)
}

// admit prepares the request's events, and checks that the store's move and the caller's access
// allow them.
func (req *Request) admit(move *meta.Move, access authz.Access) error {
	err := req.checkMove(move)
	if err == nil && req.MakeEvent != nil { // makeEvent must not see a job outside the scope
		req.Events = []step.Event{{Type: req.Makes}}
		err = req.authorize(access)
	}
	if err == nil {
		err = req.prepare()
	}
	if err != nil {
		return err
	}
	return req.authorize(access)
}

// quiet reports whether the request's change needs no notification. That is the case for a new
// one-off job that is due later than any pod prefetches.
func (req *Request) quiet(now clock.Micros) bool {
	prefetchHorizon := now + clock.FromDuration(step.MaxSessionTTL) + clock.Minute
	return req.rec.Version == 0 && req.Effects.Queue == "" && req.Effects.Due > prefetchHorizon && req.Effects.Spec.OneOff() != 0
}
