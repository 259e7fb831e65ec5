package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A request is a client operation on a job. The client applies the request's events directly to the
// job's record.
type request struct {
	verb, id  string
	requestID string // unique ID, stored in the record to show that the request was applied
	server    string // store server whose data the request is based on and that must apply it; empty means any
	events    []event
	makeEvent func(*spec) (event, error) // if set, builds the event from the current definition on every attempt
	creates   bool                       // makeEvent may create the job
	calendars *calendarCache             // calendars of the jobs that the request puts
	assumed   []Calendar                 // calendars that a dry run would have created

	rec           Record
	seal          *seal // set if the record is sealed; spec is then nil
	st            state
	spec          *spec
	next          state
	ef            effects
	fire          micros      // fire time of the trigger that the request created
	backfills     []Fill      // the backfills that were ended
	audit         *AuditEntry // entry for the change that was sent last, unless that change was rejected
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
	if errors.Is(err, ErrUncertain) || x.unconfirmed == nil && !errors.Is(err, errResent) {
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
	return len(x.st.RequestIDs) >= maxRequestIDs && !slices.Contains(u.requestIDs, x.st.RequestIDs[0])
}

func newRequest(verb, id string, ev event) *request {
	x := &request{verb: verb, id: id, requestID: newID()}
	ev.requestID = x.requestID
	x.events = []event{ev}
	return x
}

// newPut returns a request that puts a job. A put is idempotent, so it needs no request ID.
func newPut(j *Job) *request {
	return &request{verb: "put", id: j.ID, events: []event{{typ: evPut, job: j}}}
}

// newCreate returns a request that puts a job only if it does not exist.
func newCreate(j *Job) *request {
	return newRequest("create", j.ID, event{typ: evPut, job: j, create: true})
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
	x.st, x.spec = decodeRecord(rec)
	x.seal, _ = unseal(rec)
	if x.spec != nil && x.spec.problem != nil && (x.spec.newer || !x.replaces()) {
		return x.wrap(x.spec.problem)
	}
	return nil
}

// replaces reports whether the request only deletes or replaces the job, and so does not need to
// read the stored definition.
func (x *request) replaces() bool {
	return x.makeEvent == nil && !slices.ContainsFunc(x.events, func(e event) bool { return e.typ != evDelete && e.typ != evPut })
}

// prepare builds the request's event from the current definition and resolves the calendars of the
// jobs that it puts.
func (x *request) prepare() error {
	if x.makeEvent != nil {
		sp := x.spec
		if x.st.Mode == modeDeleted {
			sp = nil
		}
		ev, err := x.makeEvent(sp)
		if err != nil {
			return err
		}
		ev.requestID = x.requestID
		x.events = []event{ev}
	}
	return x.resolveDays()
}

// step computes the request's state transition. It returns the operation to write, and false if
// there is nothing to write.
func (x *request) step(e stepEnv, access Access) (Op, bool) {
	x.needsSessions = false
	e.StoreFull = x.storeFull
	if err := x.admit(e.Move, access); err != nil {
		x.err = x.wrap(err)
		return Op{}, false
	}
	x.next, x.ef = step(x.spec, x.st, x.events, e)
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
	op := recordOp(x.rec, sp, &x.ef, noPod)
	if !op.Delete {
		op.New.State = encodeState(&x.next)
		op.History = x.eraseOutputs(x.spec, op.History)
	}
	op.Announce, x.audit = !x.quiet(e.Now), x.auditEntry(&e)
	if x.ef.Spec != nil && !op.Delete {
		b, err := encodeSpec(x.ef.Spec)
		if err != nil {
			x.err = x.wrap(err)
			return Op{}, false
		}
		op.New.Spec = b
	}
	return op, true
}

// admit prepares the request's events, and checks that the store's move and the caller's access allow them.
func (x *request) admit(mv *move, access Access) error {
	err := x.checkMove(mv)
	if err == nil && x.makeEvent != nil { // makeEvent must not see a job outside the scope
		x.events = []event{{}}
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
func (x *request) quiet(now micros) bool {
	return x.rec.Version == 0 && x.ef.Due > now+toMicros(maxSessionTTL)+minute && x.ef.Spec.oneOff() != 0
}

// clientEnv returns the name of the responding server and the environment for a client's state
// transition. The environment has the store's time and no capacity to claim runs.
func (s *Scheduler) clientEnv(ctx context.Context) (server string, e stepEnv, err error) {
	stamp, err := s.calls.ping(ctx)
	if err != nil {
		return "", stepEnv{}, err
	}
	e, err = s.envAt(ctx, stamp)
	return stamp.server, e, err
}

// envAt returns a client's environment for the server and epoch in stamp.
func (s *Scheduler) envAt(ctx context.Context, stamp *storeStamp) (stepEnv, error) {
	if !stamp.hasClock {
		if err := s.pollPodClocks(ctx); err != nil {
			return stepEnv{}, err
		}
	}
	mv, err := s.calls.currentMove(ctx)
	if err != nil {
		return stepEnv{}, err
	}
	t := s.clock.storeTime()
	return stepEnv{
		Now: t, Since: t, TTL: toMicros(maxSessionTTL), Epoch: stamp.epoch, // a client cannot know how long the store was unreachable
		Alive: func(string) liveness { return unknown }, Held: func(string) bool { return false }, NextClaim: func() string { return "" },
		Actor: ActorOf(ctx), Move: mv,
	}, nil
}

// request applies x to the job's record and retries until the result is definite. A write whose
// response was lost is resent unchanged. After a conflict, the write is recomputed from the current
// record.
func (s *Scheduler) request(ctx context.Context, x *request) error {
	n, err := s.calls.stripeCount(ctx)
	if err != nil {
		return x.wrap(err)
	}
	if x.probablyNew() {
		if err := s.createUnread(ctx, x, n); err != nil {
			return x.interrupted(err)
		}
		if x.done {
			return s.finishRequests(ctx, x)
		}
	}
	for range backoff(ctx, time.Millisecond, time.Second) {
		if err := s.attempt(ctx, x, n); err != nil {
			return x.interrupted(err)
		}
		switch {
		case x.err != nil:
			return x.err
		case x.done:
			return s.finishRequests(ctx, x)
		}
	}
	return x.interrupted(x.wrap(ctx.Err()))
}

// attempt reads the record, computes the state transition and writes the result.
func (s *Scheduler) attempt(ctx context.Context, x *request, stripes int) error {
	server, e, err := s.clientEnv(ctx)
	if err != nil {
		return x.wrap(err)
	}
	if x.server != "" && x.server != server {
		return x.wrap(ErrMoved)
	}
	key := jobPrefix + x.id
	rec, err := s.calls.get(ctx, key)
	if err != nil {
		return x.wrap(err)
	}
	rec.Key, rec.Stripe = key, StripeOf(key, stripes)
	if err := x.read(&rec); err != nil {
		return err
	}
	x.calendars = s.newCalendars(ctx)
	if slices.Contains(x.st.RequestIDs, x.requestID) || x.appliedBeforeSeal() {
		x.done = true
		return nil
	}
	if u := x.unconfirmed; u != nil && u.server == server && x.rec.Version != 0 && x.rec.Version <= u.version {
		return nil // a stale read; another step would replace the result of the request that may have been applied
	}
	if x.unverifiable() {
		return x.wrap(errUnconfirmed)
	}
	op, ok, err := s.stepRequest(ctx, x, &e)
	if err != nil {
		return x.wrap(err)
	}
	if !ok {
		x.done = x.err == nil
		return nil
	}
	op.Server = server
	return s.write(ctx, x, &op)
}

// appliedBeforeSeal reports whether the request was applied just before its job moved to another
// store.
func (x *request) appliedBeforeSeal() bool {
	if x.seal == nil {
		return false
	}
	_, original := unseal(&x.rec)
	st, err := decodeState(original.State)
	return err == nil && slices.Contains(st.RequestIDs, x.requestID)
}

// probablyNew reports whether the request creates a job that is unlikely to exist. A recurring job
// does not qualify, because programs put their recurring jobs again at every start.
func (x *request) probablyNew() bool {
	if x.makeEvent != nil || x.server != "" || x.responseLost || x.rec.Key != "" || x.events[0].typ != evPut {
		return false
	}
	e := &x.events[0]
	return e.create || e.source == (putSource{}) && e.job.Schedule.fixed() != 0 && e.job.Schedule != Manual()
}

// createUnread tries to create a job without reading its record first. If the record exists, the
// store rejects the write, and the request stays unfinished.
func (s *Scheduler) createUnread(ctx context.Context, x *request, stripes int) error {
	stamp := s.calls.recentStamp()
	if epoch := s.Epoch(); stamp == nil || epoch != "" && epoch != stamp.epoch {
		var err error
		if stamp, err = s.calls.ping(ctx); err != nil {
			return x.wrap(err)
		}
	}
	e, err := s.envAt(ctx, stamp)
	if err != nil {
		return x.wrap(err)
	}
	key := jobPrefix + x.id
	x.rec, x.calendars = Record{Key: key, Stripe: StripeOf(key, stripes)}, s.newCalendars(ctx)
	op, ok := x.step(e, accessOf(ctx))
	if !ok {
		x.err = nil // the result may be different for an existing job
		return nil
	}
	op.Server = stamp.server
	return s.write(ctx, x, &op)
}

// write sends the request's operation and records the result in x.
func (s *Scheduler) write(ctx context.Context, x *request, op *Op) error {
	var tooLate func() bool
	if op.Old.Version == 0 && x.ef.Spec.Retention != 0 {
		until := s.clock.now().mono + x.ef.Spec.Retention/2 // later, the job may have run and expired, and a resend would run it again
		tooLate = func() bool { return s.clock.now().mono > until }
	}
	own := s.pod.Load()
	local := own != nil && own.expects(op, &x.ef)
	op.Announce = op.Announce && !local
	r, err := s.calls.resolve(ctx, op, tooLate)
	switch {
	case errors.Is(cmp.Or(err, r.Err), ErrFull) && x.next.Mode == modeDeleted && !op.Delete:
		return x.retryWithoutTombstone(cmp.Or(err, r.Err))
	case err != nil:
		return x.wrap(err)
	case r.Err == nil:
		x.done = len(x.ef.Remaining) == 0
		if local {
			own.offer(op, r.Version, &x.next, &x.ef)
		}
		if op.Old.Version == 0 {
			return x.wrap(s.calls.confirmCreation(ctx))
		}
	case errors.Is(r.Err, ErrConflict), errors.Is(r.Err, ErrMoved):
		if !errors.Is(r.Err, errResent) && !x.responseLost {
			x.audit = nil
		}
		if errors.Is(r.Err, errResent) && op.Old.Version == 0 { // an earlier transmission may have created the job
			if err := s.calls.confirmCreation(ctx); err != nil {
				return x.wrap(err)
			}
		}
		if errors.Is(r.Err, errResent) && x.requestID != "" {
			x.unconfirmed = &unconfirmed{op.Server, x.rec.Version, x.st.RequestIDs}
		}
	default:
		return x.wrap(r.Err)
	}
	return nil
}

// retryWithoutTombstone handles a full store's rejection of a deleted job's tombstone. It makes the
// next attempt remove the record instead, and returns an error if that was already tried.
func (x *request) retryWithoutTombstone(full error) error {
	if x.storeFull && x.next.Transit != nil && x.next.idle() {
		return x.wrap(fmt.Errorf("a migration still needs the job's record, so free space or move the jobs back first: %w", full))
	}
	if x.storeFull {
		return x.wrap(fmt.Errorf("the job has an unfinished run or an undelivered trigger, so delete other jobs or free space first: %w", full))
	}
	x.storeFull = true
	return nil
}

// stepRequest computes a request's state transition. If the transition needs the sessions or the
// output of recovered runs, stepRequest reads them and recomputes it.
func (s *Scheduler) stepRequest(ctx context.Context, x *request, e *stepEnv) (op Op, write bool, err error) {
	op, write = x.step(*e, accessOf(ctx))
	if x.needsSessions {
		if e.Alive, err = s.liveness(ctx); err != nil {
			return Op{}, false, err
		}
		op, write = x.step(*e, accessOf(ctx))
	}
	if write && len(x.ef.Recovered) > 0 {
		if e.Outputs, err = readOutputs(ctx, s.store, x.id, x.ef.Recovered); err != nil {
			return Op{}, false, err
		}
		op, write = x.step(*e, accessOf(ctx))
	}
	return op, write, nil
}

// liveness reads the sessions and returns a function that reports their liveness. An unknown
// session counts as alive, because a client never declares a pod dead.
func (s *Scheduler) liveness(ctx context.Context) (func(string) liveness, error) {
	all, err := s.store.Sessions(ctx)
	if err != nil {
		return nil, err
	}
	gone := map[string]bool{}
	for _, x := range all {
		gone[x.ID] = x.Ended
	}
	return func(id string) liveness {
		if gone[id] {
			return dead
		}
		return alive
	}, nil
}

// requestAll applies requests for different jobs in one batch, then retries the unfinished requests
// individually. Each request's error is stored in its err field. If dry is true, requestAll
// computes the results but writes nothing.
func (s *Scheduler) requestAll(ctx context.Context, requests []*request, dry bool) error { //nolint:revive // a dry run shares all logic except the write
	stripes, err := s.calls.stripeCount(ctx)
	if err != nil {
		return err
	}
	if len(requests) > 1 || dry {
		sent, ops, err := s.stepRequests(ctx, requests, stripes)
		if err != nil || dry {
			return err
		}
		if err := s.writeAll(ctx, sent, ops); err != nil {
			return err
		}
	}
	for _, x := range requests {
		if x.err == nil && !x.done {
			if err := s.request(ctx, x); err != nil {
				x.err = err
			}
		}
	}
	if dry || len(requests) < 2 {
		return nil
	}
	return s.finishRequests(ctx, requests...)
}

// finishRequests does the work that follows the changes of some requests.
func (s *Scheduler) finishRequests(ctx context.Context, requests ...*request) error {
	return errors.Join(s.auditRequests(ctx, requests...), s.recheckCalendars(ctx, requests...))
}

// writeAll sends the operations of several requests once, and marks the finished requests as done.
func (s *Scheduler) writeAll(ctx context.Context, sent []*request, ops []Op) error {
	if len(ops) == 0 {
		return nil
	}
	a, err := s.store.Apply(ctx, ops)
	for i, x := range sent {
		x.done = err == nil && a.Results[i].Err == nil && len(x.ef.Remaining) == 0
		x.responseLost = !x.done && (err != nil || errors.Is(a.Results[i].Err, ErrUncertain))
		if !x.done && !x.responseLost {
			x.audit = nil
		}
	}
	if slices.ContainsFunc(sent, func(x *request) bool { return x.rec.Version == 0 && (x.done || x.responseLost) }) {
		return s.calls.confirmCreation(ctx)
	}
	return nil
}

// stepRequests reads the records of all requests in one call and computes their state transitions.
// It returns the requests that need a write, with their operations. If several requests refer to
// the same job, only the first is included.
func (s *Scheduler) stepRequests(ctx context.Context, requests []*request, stripes int) (sent []*request, ops []Op, err error) {
	server, e, err := s.clientEnv(ctx)
	if err != nil {
		return nil, nil, err
	}
	keys := make([]string, len(requests))
	for i, x := range requests {
		keys[i] = jobPrefix + x.id
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, nil, err
	}
	sent, ops = make([]*request, 0, len(requests)), make([]Op, 0, len(requests))
	seen, days := make(map[string]bool, len(requests)), s.newCalendars(ctx)
	for i, x := range requests {
		recs[i].Key, recs[i].Stripe = keys[i], StripeOf(keys[i], stripes)
		if x.err != nil || seen[x.id] {
			continue
		}
		seen[x.id], x.calendars = true, days
		if x.err = x.read(&recs[i]); x.err != nil {
			continue
		}
		op, ok, err := s.stepRequest(ctx, x, &e)
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			x.done = x.err == nil
			continue
		}
		op.Server = server
		sent, ops = append(sent, x), append(ops, op)
	}
	return sent, ops, nil
}
