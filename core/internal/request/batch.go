package request

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// DoAll applies requests for different jobs in one batch, then retries the unfinished requests
// individually. Each request's error is stored in its err field. If dry is true, DoAll
// computes the results but writes nothing.
func (c *Client) DoAll(ctx context.Context, requests []*Request, dry bool) error { //nolint:revive // a dry run shares all logic except the write
	if dry {
		ctx = storetype.WithReadOnly(ctx)
	}
	stripes, err := c.client.Initialize(ctx)
	if err != nil {
		return err
	}
	if c.WillRun.Load() {
		if err := c.CheckPeers(ctx, func() {}); err != nil {
			return err
		}
	}
	if len(requests) > 1 || dry {
		sent, ops, err := c.stepRequests(ctx, requests, stripes)
		if err != nil || dry {
			return err
		}
		if err := c.addTickets(ctx, sent, ops); err != nil {
			return err
		}
		if err := c.writeAll(ctx, sent, ops); err != nil {
			return err
		}
	}
	for _, req := range requests {
		if req.Err == nil && !req.done {
			if err := c.Do(ctx, req); err != nil {
				req.Err = err
			}
		}
	}
	if len(requests) < 2 {
		return nil
	}
	return c.finishRequests(ctx, requests...)
}

// writeAll sends the operations of several requests once, and marks the finished requests as done.
func (c *Client) writeAll(ctx context.Context, sent []*Request, ops []storetype.Op) error {
	if len(ops) == 0 {
		return nil
	}
	a, err := c.store.Apply(ctx, ops)
	for i, req := range sent {
		committed := err == nil && a.Results[i].Err == nil
		if committed {
			c.reportCommitted(req)
		}
		req.done = committed && len(req.Effects.Remaining) == 0
		if err == nil && errors.Is(a.Results[i].Err, errs.ErrUncertain) {
			req.noteLostResponse()
		}
		if !req.done && req.Lost == nil {
			req.forgetRejected()
		}
	}
	if slices.ContainsFunc(sent, (*Request).mayHaveCreated) {
		return c.client.ConfirmCreation(ctx)
	}
	return nil
}

// mayHaveCreated reports whether the request's write in a batch may have created the job's record.
func (req *Request) mayHaveCreated() bool {
	mayBeWritten := req.done || req.Lost != nil
	return req.rec.Version == 0 && mayBeWritten
}

// stepRequests reads the records of all requests in one call and computes their state transitions.
// It returns the requests that need a write, with their operations. If several requests refer to
// the same job, only the first is included.
func (c *Client) stepRequests(ctx context.Context, requests []*Request, stripes int) (sent []*Request, ops []storetype.Op, err error) {
	began := c.clock.Now()
	server, env, err := c.Env(ctx)
	if err != nil {
		return nil, nil, err
	}
	keys := format.ConvertAll(requests, func(req *Request) string { return keyspace.JobPrefix + req.Id })
	recs, err := c.store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, nil, err
	}

	sent = make([]*Request, 0, len(requests))
	ops = make([]storetype.Op, 0, len(requests))
	seen := make(map[string]bool, len(requests))
	days := c.NewCalendarCache(ctx)
	for i, req := range requests {
		recs[i].Key = keys[i]
		recs[i].Stripe = keyspace.StripeOf(keys[i], stripes)
		if req.Err != nil || seen[req.Id] {
			continue
		}
		seen[req.Id] = true
		req.begin(began)
		req.calendars = days
		req.Err = req.read(&recs[i])
		if req.Err != nil {
			continue
		}
		op, ok, err := c.stepRequest(ctx, req, &env)
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			req.done = req.Err == nil
			continue
		}
		op.Server = server
		sent = append(sent, req)
		ops = append(ops, op)
	}
	return sent, ops, nil
}

// PutPage is the maximum number of jobs written in one batch.
const PutPage = 100
