package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// request applies req to the job's record and retries until the result is definite. A write whose
// response was lost is resent unchanged. After a conflict, the write is recomputed from the current
// record.
func (s *Scheduler) request(ctx context.Context, req *request) error {
	stripes, err := s.client.Initialize(ctx)
	if err != nil {
		return req.wrap(err)
	}
	req.begin(s.clock.Now())
	if req.probablyNew() {
		if err := s.createUnread(ctx, req, stripes); err != nil {
			return req.interrupted(err)
		}
		if req.done {
			return s.finishRequests(ctx, req)
		}
	}

	for range ctxtime.Backoff(ctx, time.Millisecond, time.Second) {
		if err := s.attempt(ctx, req, stripes); err != nil {
			return req.interrupted(err)
		}
		switch {
		case req.err != nil:
			return req.err
		case req.done:
			return s.finishRequests(ctx, req)
		}
	}
	return req.interrupted(req.wrap(ctx.Err()))
}

// attempt reads the record, computes the state transition and writes the result.
func (s *Scheduler) attempt(ctx context.Context, req *request, stripes int) error {
	server, env, err := s.clientEnv(ctx)
	if err != nil {
		return req.wrap(err)
	}
	if req.server != "" && req.server != server {
		return req.wrap(ErrMoved)
	}

	key := keyspace.JobPrefix + req.id
	sent := s.clock.Now().Mono
	rec, err := s.client.Get(ctx, key)
	if err != nil {
		return req.wrap(err)
	}
	rec.Key = key
	rec.Stripe = StripeOf(key, stripes)
	if err := req.read(&rec); err != nil {
		return err
	}
	req.calendars = s.newCalendars(ctx)

	applied := slices.Contains(req.state.RequestIDs, req.requestID) || req.appliedBeforeSeal()
	if applied || req.unreported.produced(&rec) {
		s.reportCommitted(req)
	}
	if applied {
		req.done = true
		return nil
	}
	if err := s.findReceipt(ctx, req, &env); err != nil || req.done {
		return req.wrap(err)
	}
	if req.readIsStale(server) {
		return nil // another state transition would replace the result of the request that may have been applied
	}
	if req.unverifiable() {
		return req.wrap(errUnconfirmed)
	}
	if wait := req.yieldTime(s.clock.StoreTime(), s.clock.Now().Mono-sent); wait > 0 {
		ctxtime.Sleep(ctx, wait)
		return nil
	}

	op, ok, err := s.stepRequest(ctx, req, &env)
	if err != nil {
		return req.wrap(err)
	}
	alreadyInEffect := !ok && req.err == nil && rec.Version != 0
	if !alreadyInEffect && req.mayBeForgotten(s.clock.Now()) {
		return req.wrap(errForgotten)
	}
	if !ok {
		req.done = req.err == nil
		return nil
	}
	if req.deletesAnotherRevision() {
		return req.wrap(errUnconfirmed)
	}
	if err := s.addTicket(ctx, req, &op); err != nil {
		return err
	}
	if err := s.saveDisplacedReceipts(ctx, req, env.Now); err != nil {
		return req.wrap(err)
	}
	op.Server = server
	return s.write(ctx, req, &op)
}

// appliedBeforeSeal reports whether the request was applied just before its job moved to another
// store.
func (req *request) appliedBeforeSeal() bool {
	if req.seal == nil {
		return false
	}
	_, original := meta.Unseal(&req.rec)
	state, err := step.DecodeState(original.State)
	return err == nil && slices.Contains(state.RequestIDs, req.requestID)
}

// probablyNew reports whether the request creates a job that is unlikely to exist. A recurring job
// does not qualify, because programs put their recurring jobs again at every start.
func (req *request) probablyNew() bool {
	attempted := req.rec.Key != ""
	needsRead := req.makeEvent != nil || req.server != ""
	if needsRead || attempted || req.events[0].Type != step.EventPut {
		return false
	}
	event := &req.events[0]
	if event.Create {
		return true
	}
	hasSource := event.Source != (step.PutSource{})
	return !hasSource && event.Job.Schedule.Fixed() != 0 && event.Job.Schedule != schedule.Manual()
}

// createUnread tries to create a job without reading its record first. If the record exists, the
// store rejects the write, and the request stays unfinished.
func (s *Scheduler) createUnread(ctx context.Context, req *request, stripes int) error {
	stamp := s.client.RecentStamp()
	epoch := s.Epoch()
	otherEpoch := stamp != nil && epoch != "" && epoch != stamp.Epoch
	if stamp == nil || otherEpoch {
		var err error
		stamp, err = s.client.Ping(ctx)
		if err != nil {
			return req.wrap(err)
		}
	}
	env, err := s.envAt(ctx, stamp)
	if err != nil {
		return req.wrap(err)
	}

	if event := &req.events[0]; event.Task && event.Job.Group != "" {
		env.Now = s.enqueued.next(env.Now)
	}

	key := keyspace.JobPrefix + req.id
	req.rec = Record{Key: key, Stripe: StripeOf(key, stripes)}
	req.calendars = s.newCalendars(ctx)
	op, ok := req.step(env, accessOf(ctx))
	if !ok {
		req.err = nil // the result may be different for an existing job
		return nil
	}
	switch err := s.addTicket(ctx, req, &op); {
	case errors.Is(err, ErrFull):
		return nil // a duplicate needs no ticket
	case err != nil:
		return err
	}
	op.Server = stamp.Server
	return s.write(ctx, req, &op)
}

// write sends the request's operation and records the result in req.
func (s *Scheduler) write(ctx context.Context, req *request, op *Op) error {
	own := s.pod.Load()
	local := own != nil && own.Expects(op, &req.effects)
	op.Announce = op.Announce && !local
	op.Topic = TopicOf(op)

	r, err := storeio.SendUntilDefinite(ctx, op, func(ctx context.Context, op *Op) (Result, error) { return s.transmit(ctx, req, op) })
	switch {
	case errors.Is(cmp.Or(err, r.Err), ErrFull) && req.next.Mode == step.ModeDeleted && !op.Delete:
		return req.retryWithoutTombstone(cmp.Or(err, r.Err))
	case errors.Is(err, storeio.ErrNoResend) && errors.Is(err, ErrUncertain):
		// The write may have been applied, so the next attempt looks for the job.
	case err != nil:
		return req.wrap(err)
	case r.Err == nil:
		req.done = len(req.effects.Remaining) == 0
		s.reportCommitted(req)
		if local {
			own.Receive(op, r.Version, &req.next, &req.effects)
		}
	case errors.Is(r.Err, ErrConflict), errors.Is(r.Err, ErrMoved):
		if req.lost == nil {
			req.forgetRejected()
		}
		if !errors.Is(r.Err, storeio.ErrResent) {
			return nil
		}
		if req.requestID != "" {
			req.unconfirmed = &unconfirmed{server: op.Server, version: req.rec.Version, requestIDs: req.state.RequestIDs}
		}
	default:
		return req.wrap(r.Err)
	}

	if op.Old.Version == 0 { // one of the transmissions may have created the job
		return req.wrap(s.client.ConfirmCreation(ctx))
	}
	return nil
}

// retryWithoutTombstone handles a full store's rejection of a deleted job's tombstone. It makes the
// next attempt remove the record instead, and returns an error if that was already tried.
func (req *request) retryWithoutTombstone(full error) error {
	if req.storeFull && req.next.Transit != nil && req.next.Idle() {
		return req.wrap(fmt.Errorf("a migration still needs the job's record, so free space or move the jobs back first: %w", full))
	}
	if req.storeFull {
		return req.wrap(fmt.Errorf("the job has an unfinished run or an undelivered trigger, so delete other jobs or free space first: %w", full))
	}
	req.storeFull = true
	return nil
}

// stepRequest computes a request's state transition. If the transition needs the sessions or the
// output of recovered runs, stepRequest reads them and recomputes it.
func (s *Scheduler) stepRequest(ctx context.Context, req *request, env *step.Env) (op Op, write bool, err error) {
	op, write = req.step(*env, accessOf(ctx))
	if req.needsSessions {
		env.Alive, err = s.liveness(ctx)
		if err != nil {
			return Op{}, false, err
		}
		op, write = req.step(*env, accessOf(ctx))
	}
	if write && len(req.effects.Recovered) > 0 {
		env.Outputs, err = liveoutput.Read(ctx, s.store, req.id, req.effects.Recovered)
		if err != nil {
			return Op{}, false, err
		}
		op, write = req.step(*env, accessOf(ctx))
	}
	return op, write, nil
}

// finishRequests does the work that follows the changes of some requests.
func (s *Scheduler) finishRequests(ctx context.Context, requests ...*request) error {
	return errors.Join(s.auditRequests(ctx, requests...), s.recheckCalendars(ctx, requests...))
}
