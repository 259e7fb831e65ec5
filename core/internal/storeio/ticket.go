package storeio

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxTicketLead is how far the ticket clock may be ahead of the present. A lane has positions
// for about 1.7 days ahead, which leaves a margin for clocks that differ.
const maxTicketLead = clock.Day

// ticketState is the stored form of the ticket clock.
type ticketState struct {
	Last clock.Micros `json:"last"`
}

// A knownTicket is the ticket record as the client last saw it. Another epoch can reuse its version (R2).
type knownTicket struct {
	rec   storetype.Record
	epoch *knownEpoch
}

// LastTicket returns the value of the ticket record, which may be sealed. It returns 0 if the record
// is missing, corrupt or too far ahead of now, so that the next ticket restarts the clock.
func LastTicket(rec *storetype.Record, now clock.Micros) clock.Micros {
	_, original := meta.Unseal(rec)
	var state ticketState
	if json.Unmarshal(original.State, &state) != nil || state.Last > now+maxTicketLead {
		return 0
	}
	return state.Last
}

// Ticket returns a time that is later than every ticket that any client had received when the call
// began (R50). Concurrent calls can get the same ticket. now is the caller's estimate of the store's time.
func (c *Client) Ticket(ctx context.Context, now clock.Micros) (clock.Micros, error) {
	return c.tickets.do(ctx, now, "", 0)
}

func (c *Client) sendTickets(ctx context.Context, times []clock.Micros) ([]clock.Micros, error) {
	ticket, err := c.takeTicket(ctx, slices.Max(times))
	return slices.Repeat([]clock.Micros{ticket}, len(times)), err
}

// takeTicket returns a value above the one that was stored when the call began, and not above the one
// that is stored when it returns.
func (c *Client) takeTicket(ctx context.Context, now clock.Micros) (clock.Micros, error) {
	if _, err := c.Initialize(ctx); err != nil {
		return 0, err
	}
	epoch := c.epoch.Load()
	rec := c.FailFast().Absent(keyspace.TicketKey)
	if known := c.ticket.Load(); known != nil && known.epoch == epoch {
		rec = known.rec
	}

	for fresh := false; ctx.Err() == nil; fresh = true {
		last := LastTicket(&rec, now)
		proposal := max(now, last+1)
		if away, err := c.movedAway(ctx, &rec); away || err != nil {
			return proposal, err // the tasks that have not moved yet can still be rescheduled
		}
		won, err := c.proposeTicket(ctx, &rec, proposal)
		if err != nil {
			return 0, err
		}
		if !meta.IsSealed(rec.State) {
			c.ticket.Store(&knownTicket{rec, epoch})
		}
		if won {
			return proposal, nil
		}
		if stored := LastTicket(&rec, now); fresh && stored > last { // another client has advanced the clock during this call
			return min(proposal, stored), nil
		}
	}
	return 0, ctx.Err()
}

// movedAway reports whether rec has a seal that must not be overwritten (R33).
func (c *Client) movedAway(ctx context.Context, rec *storetype.Record) (bool, error) {
	seal, _ := meta.Unseal(rec)
	if seal == nil {
		return false, nil
	}
	move, err := c.CurrentMove(ctx)
	return move.Gone() || !move.Obsolete(seal), err
}

// proposeTicket makes one compare-and-set, and updates rec to the record that the store then has.
func (c *Client) proposeTicket(ctx context.Context, rec *storetype.Record, proposal clock.Micros) (won bool, err error) {
	op := Rewrite(rec, format.MarshalPlain(&ticketState{Last: proposal}))
	op.Old = *rec
	result, err := c.Resolve(ctx, op)
	switch {
	case err != nil:
		return false, err
	case errors.Is(result.Err, errs.ErrConflict):
		*rec = result.Current
		rec.Key, rec.Stripe = op.Old.Key, op.Old.Stripe
		return false, nil
	case result.Err != nil:
		return false, result.Err
	}
	rec.Version, rec.State = result.Version, op.New.State
	return true, nil
}
