package request

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A SharedTicket is the ticket of the requests of one call that need no order among themselves (R50).
// The first request that needs the ticket takes it.
type SharedTicket struct {
	once  sync.Once
	taken chan struct{} // closed when value and err are set
	value clock.Micros
	err   error
}

func (t *SharedTicket) get(take func() (clock.Micros, error)) (clock.Micros, error) {
	first := false
	t.once.Do(func() { first, t.taken = true, make(chan struct{}) })
	if first { // outside Do, because waiting for a mutex would stop simulated time
		t.value, t.err = take()
		close(t.taken)
	}
	<-t.taken
	return t.value, t.err
}

// addTicket gives the operation of a request a ticket, if its state transition needs one.
// A request that is rejected or changes nothing therefore takes no ticket.
func (c *Client) addTicket(ctx context.Context, req *Request, op *storetype.Op) error {
	if !req.Effects.NeedsTicket {
		return nil
	}
	if req.Ticket == nil {
		req.Ticket = &SharedTicket{}
	}
	now := req.Next.Place.Rank
	ticket, err := req.Ticket.get(func() (clock.Micros, error) { return c.client.Ticket(ctx, now) })
	// A shared or contended ticket can be older than a start time that has only just passed. The task
	// would then pass the earlier ones for which that time was still in the future.
	for err == nil && ticket < req.MinTicket && req.MinTicket <= now {
		ticket, err = c.client.Ticket(ctx, now)
	}
	if err != nil {
		return req.Wrap(fmt.Errorf("cannot reserve a place in the group's order: %w", err))
	}
	step.SetTicket(&op.New, &req.Next, ticket)
	return nil
}

// addTickets calls addTicket for a batch. The tasks of each group get increasing tickets, in the
// order in which they were enqueued, and different groups share those tickets.
func (c *Client) addTickets(ctx context.Context, requests []*Request, ops []storetype.Op) error {
	var positions []int
	for i, req := range requests {
		if req.Effects.NeedsTicket {
			positions = append(positions, i)
		}
	}
	slices.SortStableFunc(positions, func(a, b int) int { return cmp.Compare(requests[a].State.Rank(), requests[b].State.Rank()) })

	tickets := make([]SharedTicket, len(positions))
	used := map[string]int{}
	for _, i := range positions {
		req := requests[i]
		group := req.Effects.SpecOr(req.Spec).Group
		req.Ticket = &tickets[used[group]]
		used[group]++
		if err := c.addTicket(ctx, req, &ops[i]); err != nil {
			return err
		}
	}
	return nil
}
