package core

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A request is a client operation on a job. The client applies the request's events directly to the
// job's record.
type request struct {
	verb, id  string
	requestID string // unique ID, stored in the record to show that the request was applied
	key       string // idempotency key of a manual run; usually empty
	server    string // store server whose data the request is based on and that must apply it; empty means any
	events    []step.Event
	makeEvent func(*jobdef.Spec) (step.Event, error) // if set, builds the event from the current definition on every attempt
	makes     step.EventType                         // EventPut if makeEvent changes the definition, which needs a higher role
	creates   bool                                   // makeEvent may create the job
	deletes   bool                                   // makeEvent only deletes the job, so it accepts an unreadable definition
	inBulk    bool                                   // the outcomes are not stored, because so many would displace all other incidents
	calendars *calendarCache                         // calendars of the jobs that the request puts
	assumed   []Calendar                             // calendars that a dry run would have created
	options   *PutOptions                            // set if the request comes from PutAll
	preview   bool                                   // the request is the dry run of a put
	ticket    *sharedTicket                          // nil until the request needs a ticket, unless it shares one
	minTicket clock.Micros                           // the ticket must not be below this start time, once it has passed

	rec           Record
	seal          *meta.Seal // set if the record is sealed; spec is then nil
	state         step.State
	spec          *jobdef.Spec
	next          step.State
	now           clock.Micros // time at which next was computed
	effects       step.Effects
	fire          clock.Micros // fire time of the trigger that the request created
	backfills     []Fill       // the backfills that were ended
	audit         *AuditEntry  // entry for the change that was sent last, unless that change was rejected
	err           error
	needsSessions bool // the state transition needs to know which sessions are alive
	done          bool
	storeFull     bool // the store had no room for the deleted job's tombstone

	unreported *unreportedWrite // the change that was sent last, unless that change was rejected

	began       clock.Reading // when the request started to compute its write
	lost        *lostWrite    // set if an earlier write may have been applied
	unconfirmed *unconfirmed
}

// forgetRejected discards the audit entry and the events of a change that the store has rejected.
func (req *request) forgetRejected() {
	req.audit = nil
	req.unreported = nil
}

func newRequest(verb, id string, event step.Event) *request {
	req := &request{verb: verb, id: id, requestID: keyspace.NewID()}
	event.RequestID = req.requestID
	req.events = []step.Event{event}
	return req
}

// newPut returns a request that puts a job. A put is idempotent, so it needs no request ID.
func newPut(j *jobdef.Job) *request {
	return &request{verb: "put", id: j.ID, events: []step.Event{{Type: step.EventPut, Job: j}}}
}

// newJobRequest returns a request whose event depends on the current record of a job. The request
// fails with ErrNotFound if the job does not exist.
func newJobRequest(verb, id string, makeEvent func(*jobdef.Spec, *step.State) (step.Event, error)) *request {
	req := newRequest(verb, id, step.Event{})
	req.makeEvent = func(spec *jobdef.Spec) (step.Event, error) {
		if spec == nil {
			return step.Event{}, ErrNotFound
		}
		return makeEvent(spec, &req.state)
	}
	return req
}

func (req *request) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s job %q: %w", req.verb, req.id, err)
}

// read decodes the job's current record into the request.
func (req *request) read(rec *Record) error {
	req.rec = *rec
	req.state, req.spec = step.DecodeRecord(rec)
	req.seal, _ = meta.Unseal(rec)
	if req.spec == nil || req.spec.Problem == nil {
		return nil
	}
	if req.spec.Newer || !req.replaces() {
		return req.wrap(req.spec.Problem)
	}
	return nil
}

// replaces reports whether the request only deletes or replaces the job, and so does not need to
// read the stored definition.
func (req *request) replaces() bool {
	needsDefinition := func(event step.Event) bool { return event.Type != step.EventDelete && event.Type != step.EventPut }
	return req.deletes || req.makeEvent == nil && !slices.ContainsFunc(req.events, needsDefinition)
}

// repeatsUnsupported reports whether the request only puts the stored definition of a job that needs
// a feature that this build lacks.
func (req *request) repeatsUnsupported() bool {
	if req.spec == nil || req.spec.Problem == nil || req.state.Mode == step.ModeDeleted || len(req.events) != 1 {
		return false
	}
	event := &req.events[0]
	plainPut := event.Type == step.EventPut && !event.Create && !event.Debounces() && event.Source.Paused == nil
	return plainPut && jobdef.RepeatsUnsupported(req.rec.Spec, event.Job)
}

// prepare builds the request's event from the current definition and resolves the calendars of the
// jobs that it puts.
func (req *request) prepare() error {
	if req.makeEvent != nil {
		spec := req.spec
		if req.state.Mode == step.ModeDeleted {
			spec = nil
		}
		event, err := req.makeEvent(spec)
		if err != nil {
			return err
		}
		event.RequestID = req.requestID
		req.events = []step.Event{event}
	}
	return req.resolveDays()
}

// step computes the request's state transition. It returns the operation to write, and false if
// there is nothing to write.
func (req *request) step(env step.Env, access Access) (Op, bool) {
	req.needsSessions = false
	req.now = env.Now
	env.StoreFull = req.storeFull
	if err := req.admit(env.Move, access); err != nil {
		req.err = req.wrap(err)
		return Op{}, false
	}

	if req.repeatsUnsupported() {
		req.next, req.effects = req.state, step.Effects{}
		return Op{}, false
	}

	req.next, req.effects = step.Apply(req.spec, req.state, req.events, env)
	req.respectOwner()
	req.backfills = nil
	if len(req.next.Backfills) == 0 {
		req.backfills = backfillsOf(req.spec, &req.state)
	}
	if req.effects.Fire != 0 {
		req.fire = req.effects.Fire
	}
	switch {
	case req.effects.NeedsSessions:
		req.needsSessions = true
		return Op{}, false
	case req.effects.Err != nil:
		req.err = req.wrap(req.effects.Err)
		return Op{}, false
	case !req.effects.Changed && !req.effects.Remove:
		return Op{}, false
	}

	req.addReceipt()
	spec := req.effects.SpecOr(req.spec)
	op := step.RecordOp(req.rec, spec, &req.effects, step.NoPod)
	if req.inBulk && req.next.Mode == step.ModeDeleted {
		op.History = nil
	}
	if req.effects.Spec != nil && !op.Delete {
		b, err := step.EncodeSpec(spec, &req.next)
		if err != nil {
			req.err = req.wrap(err)
			return Op{}, false
		}
		op.New.Spec = b
	}
	if !op.Delete {
		op.New.State = step.EncodeState(&req.next)
		op.History = req.eraseOutputs(req.spec, op.History)
	}
	op.Announce = !req.quiet(env.Now)
	req.audit = req.auditEntry(&env)
	req.unreported = req.unreportedWrite(&op, env.Now)
	return op, true
}

// eraseOutputs prepends history entries that overwrite the stored handler output when a request
// deletes a job. The job's tombstone remains for several minutes, and the output should not remain
// readable during that time.
func (req *request) eraseOutputs(spec *jobdef.Spec, history []Entry) []Entry {
	if req.next.Mode != step.ModeDeleted || req.state.Mode == step.ModeDeleted {
		return history
	}
	var lines []Entry
	state := &req.state
	keep := spec.HistorySize()
	room := MaxEntries - len(history)
	for i := len(state.Recent) - 1; i >= 0 && keep > 0; i-- {
		back := uint64(len(state.Recent) - i)
		if r := &state.Recent[i]; r.HasDetails && back <= state.Seq && len(lines) < room {
			o := step.SummaryOutcome(spec, r)
			lines = append(lines, Entry{Slot: step.SlotOf(state.Seq-back, keep), Time: r.End.Time(), Data: step.EncodeBrief(&o)})
		}
	}
	return append(lines, history...)
}

// admit prepares the request's events, and checks that the store's move and the caller's access
// allow them.
func (req *request) admit(move *meta.Move, access Access) error {
	err := req.checkMove(move)
	if err == nil && req.makeEvent != nil { // makeEvent must not see a job outside the scope
		req.events = []step.Event{{Type: req.makes}}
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
func (req *request) quiet(now clock.Micros) bool {
	prefetchHorizon := now + clock.FromDuration(step.MaxSessionTTL) + clock.Minute
	return req.rec.Version == 0 && req.effects.Queue == "" && req.effects.Due > prefetchHorizon && req.effects.Spec.OneOff() != 0
}
