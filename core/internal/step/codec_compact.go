package step

import (
	"fmt"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// The compact form of a state has the fields that tasks commonly use. Its tail is the JSON form of
// all other fields, if any of them is set, so a new field of State needs no change here. A change
// of the functions below needs a new version of the encoding.

// emptyJSONState is the tail that is omitted.
const emptyJSONState = `{"f":1,"r":0,"n":[]}`

// maxStoredCount is the highest count, such as the number of an attempt, that the decoders accept.
const maxStoredCount = 1 << 30

func appendCompactState(b []byte, state *State) []byte {
	rest := *state
	c := format.NewEncoder(b)
	rest.codeFields(&c)
	tail := appendJSONState(c.AvailableBuffer(), &rest)
	if string(tail) == emptyJSONState {
		tail = nil
	}
	return c.Finish(tail)
}

func decodeCompactState(b []byte) (State, error) {
	state := State{Format: 1}
	tail, err := state.decodeFields(b)
	if err != nil {
		return State{}, fmt.Errorf("cannot decode the task's state: %w", err)
	}
	if len(tail) > 0 {
		if state, err = decodeJSONState(tail); err != nil {
			return State{}, err
		}
		_, err = state.decodeFields(b)
	}
	state.Compact = true
	return state, err
}

func (state *State) decodeFields(b []byte) (tail []byte, err error) {
	c, err := format.NewDecoder(b)
	if err != nil {
		return nil, err
	}
	state.codeFields(&c)
	return c.Tail()
}

// codeFields describes the compact form. Times are relative to the revision, which is a timestamp.
func (state *State) codeFields(c *format.Coder) {
	rev := format.Int(c, &state.SpecRev, 0)
	base := clock.Micros(rev)
	c.ID(&state.Epoch)
	c.Time(&state.Cursor, base)
	c.Text(&state.Lane)
	for id := range format.Items(c, &state.RequestIDs, MaxRequestIDs) {
		c.ID(id)
	}
	for entry := range format.Items(c, &state.Audit, MaxAuditEntries) {
		c.Time(&entry.At, base)
		c.ID(&entry.Action)
		c.ID(&entry.Actor)
		c.Time(&entry.Fire, base)
	}
	if c.Has(state.Place != Place{}) {
		c.Time(&state.Place.Fire, base)
		c.Time(&state.Place.Rank, base)
		format.Count(c, &state.Place.Kind, 0, maxStoredCount)
	}
	if c.Has(state.Counts.Fires != 0) {
		state.codeProgress(c, rev, base)
	}
}

// codeProgress describes the fields that are set once the task has had a run.
func (state *State) codeProgress(c *format.Coder, rev uint64, base clock.Micros) {
	c.Time(&state.Last, base)
	c.Time(&state.BusySince, base)
	c.Time(&state.RemoveAt, base)
	format.Near(c, &state.Token, rev)
	format.Near(c, &state.Claimed, 1)
	format.Near(c, &state.Seq, 1)
	for _, count := range state.Counts.list() {
		format.Near(c, count, 1)
	}
	if mark := &state.streak; c.Has(mark.failures != 0) {
		format.Int(c, &mark.failures, 1)
		format.Int(c, &mark.successes, 0)
		format.Int(c, &mark.Count, 1)
		c.Time(&mark.Since, base)
		c.Bool(&mark.AtLeast)
		c.Require(mark.failures != 0)
	}
	if c.Has(!slices.ContainsFunc(state.Runs, func(r Run) bool { return r.Retired != nil || r.Origin != nil || r.Params != "" })) {
		for run := range format.Items(c, &state.Runs, simswitch.StoredRuns) {
			run.codeFields(c, rev, base)
		}
	}
	for outcome := range format.Items(c, &state.Recent, storetype.MaxSlots) {
		outcome.codeFields(c, base)
	}
}

func (r *Run) codeFields(c *format.Coder, rev uint64, base clock.Micros) {
	c.Time(&r.Fire, base)
	c.Time(&r.Nominal, base)
	format.Count(c, &r.Attempt, 1, maxAttempt)
	format.Count(c, &r.Takeovers, 0, maxStoredCount)
	format.Count(c, &r.Cause, 0, jobtype.CauseBackfill)
	c.Text(&r.Claim) // not packed, because pods search states for their session
	format.Near(c, &r.Token, rev)
	c.Time(&r.At, base)
	c.Time(&r.Due, base)
	c.Text(&r.Cancel)
	format.Int(c, &r.Uncounted, 0)
	for past := range format.Items(c, &r.PastAttempts, simswitch.StoredRuns*maxPastAttempts) {
		format.Count(c, &past.Attempt, 1, maxStoredCount)
		format.Count(c, &past.Kind, jobtype.Failed, jobtype.SkippedOverlap)
		c.ID(&past.Session)
		c.Time(&past.Start, base)
		c.Time(&past.End, base)
		c.Time(&past.Next, base)
		c.Text(&past.Error)
		c.Text(&past.Output)
	}
}

// codeFields keeps the start and the end as precisely as appendRecents does, so that a change of the
// encoding changes no outcome.
func (o *RecentOutcome) codeFields(c *format.Coder, base clock.Micros) {
	late, took := o.lateMillis(), o.durationMillis()
	c.Time(&o.Fire, base)
	if c.Has(o.Start > 0) {
		o.Start = o.Fire + codeMillis(c, late)
		c.Require(o.Start > 0)
	}
	if c.Has(o.End > 0) {
		o.End = o.durationStart() + codeMillis(c, took)
		c.Require(o.End > 0)
	}
	c.Time(&o.Through, base)
	format.Count(c, &o.Kind, jobtype.Succeeded, jobtype.SkippedOverlap)
	format.Count(c, &o.Count, 1, min(1<<53, math.MaxInt))
	format.Count(c, &o.Attempt, 1, maxStoredCount)
	c.ID(&o.Session)
	c.Bool(&o.HasDetails)
	c.Require(o.Fire > 0 && o.Kind != 0 && o.Through >= 0)
}

// codeMillis codes a duration in milliseconds, and returns it.
func codeMillis(c *format.Coder, millis int64) clock.Micros {
	const limit = int64(clock.MaxInstant / clock.Millisecond)
	millis = format.Int(c, &millis, 0)
	c.Require(-limit <= millis && millis <= limit)
	return clock.Micros(millis) * clock.Millisecond
}
