package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/pod"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// request applies x to the job's record and retries until the result is definite. A write whose
// response was lost is resent unchanged. After a conflict, the write is recomputed from the current
// record.
func (s *Scheduler) request(ctx context.Context, x *request) error {
	n, err := s.client.StripeCount(ctx)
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
	for range clock.Backoff(ctx, time.Millisecond, time.Second) {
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
	key := keyspace.JobPrefix + x.id
	rec, err := s.client.Get(ctx, key)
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
	_, original := meta.Unseal(&x.rec)
	st, err := step.DecodeState(original.State)
	return err == nil && slices.Contains(st.RequestIDs, x.requestID)
}

// probablyNew reports whether the request creates a job that is unlikely to exist. A recurring job
// does not qualify, because programs put their recurring jobs again at every start.
func (x *request) probablyNew() bool {
	if x.makeEvent != nil || x.server != "" || x.responseLost || x.rec.Key != "" || x.events[0].Type != step.EventPut {
		return false
	}
	e := &x.events[0]
	return e.Create || e.Source == (step.PutSource{}) && e.Job.Schedule.Fixed() != 0 && e.Job.Schedule != schedule.Manual()
}

// createUnread tries to create a job without reading its record first. If the record exists, the
// store rejects the write, and the request stays unfinished.
func (s *Scheduler) createUnread(ctx context.Context, x *request, stripes int) error {
	stamp := s.client.RecentStamp()
	if epoch := s.Epoch(); stamp == nil || epoch != "" && epoch != stamp.Epoch {
		var err error
		if stamp, err = s.client.Ping(ctx); err != nil {
			return x.wrap(err)
		}
	}
	e, err := s.envAt(ctx, stamp)
	if err != nil {
		return x.wrap(err)
	}
	key := keyspace.JobPrefix + x.id
	x.rec, x.calendars = Record{Key: key, Stripe: StripeOf(key, stripes)}, s.newCalendars(ctx)
	op, ok := x.step(e, accessOf(ctx))
	if !ok {
		x.err = nil // the result may be different for an existing job
		return nil
	}
	op.Server = stamp.Server
	return s.write(ctx, x, &op)
}

// write sends the request's operation and records the result in x.
func (s *Scheduler) write(ctx context.Context, x *request, op *Op) error {
	var tooLate func() bool
	if op.Old.Version == 0 && x.ef.Spec.Retention != 0 {
		until := s.clock.Now().Mono + x.ef.Spec.Retention/2 // later, the job may have run and expired, and a resend would run it again
		tooLate = func() bool { return s.clock.Now().Mono > until }
	}
	own := s.pod.Load()
	local := own != nil && own.Expects(op, &x.ef)
	op.Announce = op.Announce && !local
	r, err := s.client.Resolve(ctx, op, tooLate)
	switch {
	case errors.Is(cmp.Or(err, r.Err), ErrFull) && x.next.Mode == step.ModeDeleted && !op.Delete:
		return x.retryWithoutTombstone(cmp.Or(err, r.Err))
	case err != nil:
		return x.wrap(err)
	case r.Err == nil:
		x.done = len(x.ef.Remaining) == 0
		if local {
			own.Offer(op, r.Version, &x.next, &x.ef)
		}
		if op.Old.Version == 0 {
			return x.wrap(s.client.ConfirmCreation(ctx))
		}
	case errors.Is(r.Err, ErrConflict), errors.Is(r.Err, ErrMoved):
		if !errors.Is(r.Err, storeio.ErrResent) && !x.responseLost {
			x.audit = nil
		}
		if errors.Is(r.Err, storeio.ErrResent) && op.Old.Version == 0 { // an earlier transmission may have created the job
			if err := s.client.ConfirmCreation(ctx); err != nil {
				return x.wrap(err)
			}
		}
		if errors.Is(r.Err, storeio.ErrResent) && x.requestID != "" {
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
	if x.storeFull && x.next.Transit != nil && x.next.Idle() {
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
func (s *Scheduler) stepRequest(ctx context.Context, x *request, e *step.Env) (op Op, write bool, err error) {
	op, write = x.step(*e, accessOf(ctx))
	if x.needsSessions {
		if e.Alive, err = s.liveness(ctx); err != nil {
			return Op{}, false, err
		}
		op, write = x.step(*e, accessOf(ctx))
	}
	if write && len(x.ef.Recovered) > 0 {
		if e.Outputs, err = pod.ReadOutputs(ctx, s.store, x.id, x.ef.Recovered); err != nil {
			return Op{}, false, err
		}
		op, write = x.step(*e, accessOf(ctx))
	}
	return op, write, nil
}

// finishRequests does the work that follows the changes of some requests.
func (s *Scheduler) finishRequests(ctx context.Context, requests ...*request) error {
	return errors.Join(s.auditRequests(ctx, requests...), s.recheckCalendars(ctx, requests...))
}
