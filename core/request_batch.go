package core

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/internal/base/readonly"
)

// requestAll applies requests for different jobs in one batch, then retries the unfinished requests
// individually. Each request's error is stored in its err field. If dry is true, requestAll
// computes the results but writes nothing.
func (s *Scheduler) requestAll(ctx context.Context, requests []*request, dry bool) error { //nolint:revive // a dry run shares all logic except the write
	if dry {
		ctx = readonly.With(ctx)
	}
	stripes, err := s.client.Initialize(ctx)
	if err != nil {
		return err
	}
	if len(requests) > 1 || dry {
		sent, ops, err := s.stepRequests(ctx, requests, stripes)
		if err != nil || dry {
			return err
		}
		if err := s.addTickets(ctx, sent, ops); err != nil {
			return err
		}
		if err := s.writeAll(ctx, sent, ops); err != nil {
			return err
		}
	}
	for _, req := range requests {
		if req.err == nil && !req.done {
			if err := s.request(ctx, req); err != nil {
				req.err = err
			}
		}
	}
	if len(requests) < 2 {
		return nil
	}
	return s.finishRequests(ctx, requests...)
}

// writeAll sends the operations of several requests once, and marks the finished requests as done.
func (s *Scheduler) writeAll(ctx context.Context, sent []*request, ops []Op) error {
	if len(ops) == 0 {
		return nil
	}
	a, err := s.store.Apply(ctx, ops)
	for i, req := range sent {
		committed := err == nil && a.Results[i].Err == nil
		if committed {
			s.reportCommitted(req)
		}
		req.done = committed && len(req.effects.Remaining) == 0
		if err == nil && errors.Is(a.Results[i].Err, ErrUncertain) {
			req.noteLostResponse()
		}
		if !req.done && req.lost == nil {
			req.forgetRejected()
		}
	}
	if slices.ContainsFunc(sent, (*request).mayHaveCreated) {
		return s.client.ConfirmCreation(ctx)
	}
	return nil
}

// mayHaveCreated reports whether the request's write in a batch may have created the job's record.
func (req *request) mayHaveCreated() bool {
	mayBeWritten := req.done || req.lost != nil
	return req.rec.Version == 0 && mayBeWritten
}

// stepRequests reads the records of all requests in one call and computes their state transitions.
// It returns the requests that need a write, with their operations. If several requests refer to
// the same job, only the first is included.
func (s *Scheduler) stepRequests(ctx context.Context, requests []*request, stripes int) (sent []*request, ops []Op, err error) {
	began := s.clock.Now()
	server, env, err := s.clientEnv(ctx)
	if err != nil {
		return nil, nil, err
	}
	keys := convertAll(requests, func(req *request) string { return keyspace.JobPrefix + req.id })
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, nil, err
	}

	sent = make([]*request, 0, len(requests))
	ops = make([]Op, 0, len(requests))
	seen := make(map[string]bool, len(requests))
	days := s.newCalendars(ctx)
	for i, req := range requests {
		recs[i].Key = keys[i]
		recs[i].Stripe = StripeOf(keys[i], stripes)
		if req.err != nil || seen[req.id] {
			continue
		}
		seen[req.id] = true
		req.begin(began)
		req.calendars = days
		req.err = req.read(&recs[i])
		if req.err != nil {
			continue
		}
		op, ok, err := s.stepRequest(ctx, req, &env)
		if err != nil {
			return nil, nil, err
		}
		if !ok {
			req.done = req.err == nil
			continue
		}
		op.Server = server
		sent = append(sent, req)
		ops = append(ops, op)
	}
	return sent, ops, nil
}
