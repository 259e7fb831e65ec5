package core

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// requestAll applies requests for different jobs in one batch, then retries the unfinished requests
// individually. Each request's error is stored in its err field. If dry is true, requestAll
// computes the results but writes nothing.
func (s *Scheduler) requestAll(ctx context.Context, requests []*request, dry bool) error { //nolint:revive // a dry run shares all logic except the write
	stripes, err := s.client.StripeCount(ctx)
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
		return s.client.ConfirmCreation(ctx)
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
		keys[i] = keyspace.JobPrefix + x.id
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
