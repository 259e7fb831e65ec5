package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/liveoutput"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Do applies req to the job's record and retries until the result is definite. A write whose
// response was lost is resent unchanged. After a conflict, the write is recomputed from the current
// record.
func (c *Client) Do(ctx context.Context, req *Request) error {
	stripes, err := c.client.Initialize(ctx)
	if err != nil {
		return req.Wrap(err)
	}
	req.begin(c.clock.Now())
	if req.probablyNew() {
		if err := c.createUnread(ctx, req, stripes); err != nil {
			return req.interrupted(err)
		}
		if req.done {
			return c.finishRequests(ctx, req)
		}
	}

	for range ctxtime.Backoff(ctx, time.Millisecond, time.Second) {
		if err := c.attempt(ctx, req, stripes); err != nil {
			return req.interrupted(err)
		}
		switch {
		case req.Err != nil:
			return req.Err
		case req.done:
			return c.finishRequests(ctx, req)
		}
	}
	return req.interrupted(req.Wrap(ctx.Err()))
}

// attempt reads the record, computes the state transition and writes the result.
func (c *Client) attempt(ctx context.Context, req *Request, stripes int) error {
	server, env, err := c.Env(ctx)
	if err != nil {
		return req.Wrap(err)
	}
	if req.Server != "" && req.Server != server {
		return req.Wrap(errs.ErrMoved)
	}

	key := keyspace.JobPrefix + req.Id
	sent := c.clock.Now().Mono
	rec, err := c.client.Get(ctx, key)
	if err != nil {
		return req.Wrap(err)
	}
	rec.Key = key
	rec.Stripe = keyspace.StripeOf(key, stripes)
	if err := req.read(&rec); err != nil {
		return err
	}
	req.calendars = c.NewCalendarCache(ctx)

	applied := slices.Contains(req.State.RequestIDs, req.requestID) || req.appliedBeforeSeal()
	if applied || req.unreported.produced(&rec) {
		c.reportCommitted(req)
	}
	if applied {
		req.done = true
		return nil
	}
	if err := c.findReceipt(ctx, req, &env); err != nil || req.done {
		return req.Wrap(err)
	}
	if req.readIsStale(server) {
		return nil // another state transition would replace the result of the request that may have been applied
	}
	if req.unverifiable() {
		return req.Wrap(errUnconfirmed)
	}
	if wait := req.yieldTime(c.clock.StoreTime(), c.clock.Now().Mono-sent); wait > 0 {
		ctxtime.Sleep(ctx, wait)
		return nil
	}

	op, ok, err := c.stepRequest(ctx, req, &env)
	if err != nil {
		return req.Wrap(err)
	}
	alreadyInEffect := !ok && req.Err == nil && rec.Version != 0
	if !alreadyInEffect && req.mayBeForgotten(c.clock.Now()) {
		return req.Wrap(errForgotten)
	}
	if !ok {
		req.done = req.Err == nil
		return nil
	}
	if req.deletesAnotherRevision() {
		return req.Wrap(errUnconfirmed)
	}
	if err := c.addTicket(ctx, req, &op); err != nil {
		return err
	}
	if err := c.saveDisplacedReceipts(ctx, req, env.Now); err != nil {
		return req.Wrap(err)
	}
	op.Server = server
	return c.write(ctx, req, &op)
}

// appliedBeforeSeal reports whether the request was applied just before its job moved to another
// store.
func (req *Request) appliedBeforeSeal() bool {
	if req.seal == nil {
		return false
	}
	_, original := meta.Unseal(&req.rec)
	state, err := step.DecodeState(original.State)
	return err == nil && slices.Contains(state.RequestIDs, req.requestID)
}

// probablyNew reports whether the request creates a job that is unlikely to exist. A recurring job
// does not qualify, because programs put their recurring jobs again at every start.
func (req *Request) probablyNew() bool {
	attempted := req.rec.Key != ""
	needsRead := req.MakeEvent != nil || req.Server != ""
	if needsRead || attempted || req.Events[0].Type != step.EventPut {
		return false
	}
	event := &req.Events[0]
	if event.Create {
		return true
	}
	hasSource := event.Source != (step.PutSource{})
	return !hasSource && event.Job.FireSchedule().Fixed() != 0 && event.Job.FireSchedule() != schedule.Manual()
}

// createUnread tries to create a job without reading its record first. If the record exists, the
// store rejects the write, and the request stays unfinished.
func (c *Client) createUnread(ctx context.Context, req *Request, stripes int) error {
	server, env, err := c.RecentEnv(ctx)
	if err != nil {
		return req.Wrap(err)
	}

	if event := &req.Events[0]; event.Task && event.Job.Group != "" {
		env.Now = c.Enqueued.Next(env.Now)
	}

	key := keyspace.JobPrefix + req.Id
	req.rec = storetype.Record{Key: key, Stripe: keyspace.StripeOf(key, stripes)}
	req.calendars = c.NewCalendarCache(ctx)
	op, ok := req.step(env, authz.Of(ctx))
	if !ok {
		req.Err = nil // the result may be different for an existing job
		return nil
	}
	switch err := c.addTicket(ctx, req, &op); {
	case errors.Is(err, errs.ErrFull):
		return nil // a duplicate needs no ticket
	case err != nil:
		return err
	}
	op.Server = server
	return c.write(ctx, req, &op)
}

// write sends the request's operation and records the result in req.
func (c *Client) write(ctx context.Context, req *Request, op *storetype.Op) error {
	own := c.Pod.Load()
	local := own != nil && own.Expects(op, &req.Effects)
	op.Announce = op.Announce && !local
	op.Topic = lane.CreationTopic(op)

	r, err := storeio.SendUntilDefinite(ctx, op, func(ctx context.Context, op *storetype.Op) (storetype.Result, error) { return c.transmit(ctx, req, op) })
	switch {
	case errors.Is(cmp.Or(err, r.Err), errs.ErrFull) && req.Next.Mode == step.ModeDeleted && !op.Delete:
		return req.retryWithoutTombstone(cmp.Or(err, r.Err))
	case errors.Is(err, storeio.ErrNoResend) && errors.Is(err, errs.ErrUncertain):
		// The write may have been applied, so the next attempt looks for the job.
	case err != nil:
		return req.Wrap(err)
	case r.Err == nil:
		req.done = len(req.Effects.Remaining) == 0
		c.reportCommitted(req)
		if local {
			own.Receive(op, r.Version, &req.Next, &req.Effects)
		}
	case errors.Is(r.Err, errs.ErrConflict), errors.Is(r.Err, errs.ErrMoved):
		if req.Lost == nil {
			req.forgetRejected()
		}
		if !errors.Is(r.Err, storeio.ErrResent) {
			return nil
		}
		if req.requestID != "" {
			req.unconfirmed = &unconfirmed{server: op.Server, version: req.rec.Version, requestIDs: req.State.RequestIDs}
		}
	default:
		return req.Wrap(r.Err)
	}

	if op.Old.Version == 0 { // one of the transmissions may have created the job
		return req.Wrap(c.client.ConfirmCreation(ctx))
	}
	return nil
}

// retryWithoutTombstone handles a full store's rejection of a deleted job's tombstone. It makes the
// next attempt remove the record instead, and returns an error if that was already tried.
func (req *Request) retryWithoutTombstone(full error) error {
	if req.StoreFull && req.Next.Transit != nil && req.Next.Idle() {
		return req.Wrap(fmt.Errorf("a migration still needs the job's record, so free space or move the jobs back first: %w", full))
	}
	if req.StoreFull {
		return req.Wrap(fmt.Errorf("the job has an unfinished run or an undelivered trigger, so delete other jobs or free space first: %w", full))
	}
	req.StoreFull = true
	return nil
}

// stepRequest computes a request's state transition. If the transition needs the sessions or the
// output of recovered runs, stepRequest reads them and recomputes it.
func (c *Client) stepRequest(ctx context.Context, req *Request, env *step.Env) (op storetype.Op, write bool, err error) {
	op, write = req.step(*env, authz.Of(ctx))
	if req.needsSessions {
		env.Alive, err = c.Liveness(ctx)
		if err != nil {
			return storetype.Op{}, false, err
		}
		op, write = req.step(*env, authz.Of(ctx))
	}
	if write && len(req.Effects.Recovered) > 0 {
		env.Outputs, err = liveoutput.Read(ctx, c.store, req.Id, req.Effects.Recovered)
		if err != nil {
			return storetype.Op{}, false, err
		}
		op, write = req.step(*env, authz.Of(ctx))
	}
	return op, write, nil
}

// finishRequests does the work that follows the changes of some requests.
func (c *Client) finishRequests(ctx context.Context, requests ...*Request) error {
	return errors.Join(c.auditRequests(ctx, requests...), c.recheckCalendars(ctx, requests...))
}
