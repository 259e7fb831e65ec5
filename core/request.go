package core

import (
	"errors"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// A request is a client operation on a job. The client applies the request's events directly to the
// job's record.
type request struct {
	verb, id  string
	requestID string // unique ID, stored in the record to show that the request was applied
	server    string // store server whose data the request is based on and that must apply it; empty means any
	events    []step.Event
	makeEvent func(*jobdef.Spec) (step.Event, error) // if set, builds the event from the current definition on every attempt
	creates   bool                                   // makeEvent may create the job
	calendars *calendarCache                         // calendars of the jobs that the request puts
	assumed   []Calendar                             // calendars that a dry run would have created

	rec           Record
	seal          *meta.Seal // set if the record is sealed; spec is then nil
	st            step.State
	spec          *jobdef.Spec
	next          step.State
	ef            step.Effects
	fire          clock.Micros // fire time of the trigger that the request created
	backfills     []Fill       // the backfills that were ended
	audit         *AuditEntry  // entry for the change that was sent last, unless that change was rejected
	err           error
	needsSessions bool // the state transition needs to know which sessions are alive
	done          bool
	responseLost  bool // the response to an earlier attempt was lost
	storeFull     bool // the store had no room for the deleted job's tombstone

	unconfirmed *unconfirmed
}

// unconfirmed describes the record on which a request may or may not have been applied.
type unconfirmed struct {
	server     string
	version    uint64
	requestIDs []string
}

var errUnconfirmed = fmt.Errorf("the store's response was lost, so the request may or may not have been applied; check the job before you repeat the request: %w", ErrUncertain)

// interrupted returns the error of a request that has stopped because of err. The error matches
// [ErrUncertain] if an earlier write may have been applied, because a retry could then repeat a run.
func (x *request) interrupted(err error) error {
	if errors.Is(err, ErrUncertain) || x.unconfirmed == nil && !errors.Is(err, storeio.ErrResent) {
		return err
	}
	return fmt.Errorf("%w; %w", err, errUnconfirmed)
}

// unverifiable reports whether the record can no longer show that an unconfirmed request was not
// applied. The record keeps only the latest request ids, and repeating the request could repeat a run.
func (x *request) unverifiable() bool {
	u := x.unconfirmed
	if u == nil || x.rec.Version <= u.version {
		return false
	}
	x.unconfirmed = nil
	return len(x.st.RequestIDs) >= step.MaxRequestIDs && !slices.Contains(u.requestIDs, x.st.RequestIDs[0])
}

func newRequest(verb, id string, ev step.Event) *request {
	x := &request{verb: verb, id: id, requestID: keyspace.NewID()}
	ev.RequestID = x.requestID
	x.events = []step.Event{ev}
	return x
}

// newPut returns a request that puts a job. A put is idempotent, so it needs no request ID.
func newPut(j *jobdef.Job) *request {
	return &request{verb: "put", id: j.ID, events: []step.Event{{Type: step.EventPut, Job: j}}}
}

// newCreate returns a request that puts a job only if it does not exist.
func newCreate(j *jobdef.Job) *request {
	return newRequest("create", j.ID, step.Event{Type: step.EventPut, Job: j, Create: true})
}

func (x *request) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s job %q: %w", x.verb, x.id, err)
}

// read decodes the job's current record into the request.
func (x *request) read(rec *Record) error {
	x.rec = *rec
	x.st, x.spec = step.DecodeRecord(rec)
	x.seal, _ = meta.Unseal(rec)
	if x.spec != nil && x.spec.Problem != nil && (x.spec.Newer || !x.replaces()) {
		return x.wrap(x.spec.Problem)
	}
	return nil
}

// replaces reports whether the request only deletes or replaces the job, and so does not need to
// read the stored definition.
func (x *request) replaces() bool {
	return x.makeEvent == nil && !slices.ContainsFunc(x.events, func(e step.Event) bool { return e.Type != step.EventDelete && e.Type != step.EventPut })
}

// prepare builds the request's event from the current definition and resolves the calendars of the
// jobs that it puts.
func (x *request) prepare() error {
	if x.makeEvent != nil {
		sp := x.spec
		if x.st.Mode == step.ModeDeleted {
			sp = nil
		}
		ev, err := x.makeEvent(sp)
		if err != nil {
			return err
		}
		ev.RequestID = x.requestID
		x.events = []step.Event{ev}
	}
	return x.resolveDays()
}

// step computes the request's state transition. It returns the operation to write, and false if
// there is nothing to write.
func (x *request) step(e step.Env, access Access) (Op, bool) {
	x.needsSessions = false
	e.StoreFull = x.storeFull
	if err := x.admit(e.Move, access); err != nil {
		x.err = x.wrap(err)
		return Op{}, false
	}
	x.next, x.ef = step.Apply(x.spec, x.st, x.events, e)
	if x.backfills = nil; len(x.next.Backfills) == 0 {
		x.backfills = backfillsOf(x.spec, x.st.Backfills)
	}
	if x.ef.Fire != 0 {
		x.fire = x.ef.Fire
	}
	switch {
	case x.ef.NeedsSessions:
		x.needsSessions = true
		return Op{}, false
	case x.ef.Err != nil:
		x.err = x.wrap(x.ef.Err)
		return Op{}, false
	case !x.ef.Changed && !x.ef.Remove:
		return Op{}, false
	}
	sp := x.spec
	if x.ef.Spec != nil {
		sp = x.ef.Spec
	}
	op := step.RecordOp(x.rec, sp, &x.ef, step.NoPod)
	if !op.Delete {
		op.New.State = step.EncodeState(&x.next)
		op.History = x.eraseOutputs(x.spec, op.History)
	}
	op.Announce, x.audit = !x.quiet(e.Now), x.auditEntry(&e)
	if x.ef.Spec != nil && !op.Delete {
		b, err := jobdef.EncodeSpec(x.ef.Spec)
		if err != nil {
			x.err = x.wrap(err)
			return Op{}, false
		}
		op.New.Spec = b
	}
	return op, true
}

// admit prepares the request's events, and checks that the store's move and the caller's access allow them.
func (x *request) admit(mv *meta.Move, access Access) error {
	err := x.checkMove(mv)
	if err == nil && x.makeEvent != nil { // makeEvent must not see a job outside the scope
		x.events = []step.Event{{}}
		err = x.authorize(access)
	}
	if err == nil {
		err = x.prepare()
	}
	if err != nil {
		return err
	}
	return x.authorize(access)
}

// quiet reports whether the request's change needs no notification. That is the case for a new one-off
// job that is due later than any pod reads ahead (see nextDue).
func (x *request) quiet(now clock.Micros) bool {
	return x.rec.Version == 0 && x.ef.Due > now+clock.FromDuration(step.MaxSessionTTL)+clock.Minute && x.ef.Spec.OneOff() != 0
}
