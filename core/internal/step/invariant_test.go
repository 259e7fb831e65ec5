package step

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/storetype"
)

// An invariantChecker steps one record and checks, after every step, the invariants that must hold
// for any events.
type invariantChecker struct {
	now      clock.Micros         // time of the latest step
	last     clock.Micros         // latest decided fire time
	settled  clock.Micros         // latest decided fire time that has passed or became a run
	unskips  bool                 // whether the latest step undid skips
	token    uint64               // latest fencing token, even across deletion and re-creation
	attempts map[clock.Micros]int // latest claimed attempt number, by fire time
}

func newInvariantChecker() *invariantChecker {
	return &invariantChecker{attempts: map[clock.Micros]int{}}
}

// step calls the step function and checks its result. held is the set of claims that the stepping
// pod holds. New claims are added to it.
func (w *invariantChecker) step(sp *jobdef.Spec, st State, events []Event, e Env, held map[string]bool) (State, Effects, error) {
	before := cloneState(&st)
	w.now, w.unskips = e.Now, slices.ContainsFunc(events, func(e Event) bool { return e.Type == EventUnskip })
	next, ef := Apply(sp, st, events, e)
	if !reflect.DeepEqual(before, cloneState(&st)) {
		return next, ef, fmt.Errorf("the state passed in was modified:\n%+v\n%+v", before, st)
	}
	if ef.Err != nil || ef.NeedsSessions {
		if !reflect.DeepEqual(cloneState(&next), before) {
			return next, ef, fmt.Errorf("a step that decided nothing changed the state:\n%+v\n%+v", st, next)
		}
		var field *storetype.FieldError
		if ef.Err != nil && !errors.As(ef.Err, &field) && !errors.Is(ef.Err, errs.ErrNotFound) && !errors.Is(ef.Err, errs.ErrExists) {
			return next, ef, fmt.Errorf("unexpected error: %w", ef.Err)
		}
		return next, ef, nil
	}
	if ef.Spec != nil {
		sp = ef.Spec
	}
	for i := range ef.Start {
		held[ef.Start[i].Claim] = true
	}
	if sp == nil {
		return next, ef, nil
	}
	if ef.Discarded { // a marker is a new record; commit still rejects a repeated attempt
		before = State{}
		w.last = 0
	}
	err := errors.Join(w.grown(&before, &next, &ef), checkBounds(&next), checkRoundTrip(next), checkHasDueTime(sp, &next, &ef), checkStable(sp, next, &ef, e))
	return next, ef, err
}

// grown checks the values that must never decrease from one state to the next.
func (w *invariantChecker) grown(before, next *State, ef *Effects) error {
	revived := before.Mode == ModeDeleted && next.Mode != ModeDeleted
	// An edit of the bounds takes back skipped future fire times and may skip fewer of them again.
	reskipped := ef.Spec != nil && before.Skips != nil &&
		before.Counts.Fires-next.Counts.Fires == before.Counts.SkippedMisfire-next.Counts.SkippedMisfire
	switch {
	case next.Last < min(before.Last, w.ahead(next, ef)) && !ef.Remove:
		return fmt.Errorf("Last decreased from %s to %s", clockText(before.Last), clockText(next.Last))
	case next.Seq < before.Seq || next.Manual < before.Manual || next.SpecRev < before.SpecRev || next.Counts.Fires < before.Counts.Fires && !revived && !reskipped && next.Last >= before.Last:
		return fmt.Errorf("a monotonic field decreased: %+v to %+v", before, next)
	case next.Cursor != 0 && next.Cursor <= next.Last:
		return fmt.Errorf("cursor %s is not after last %s", clockText(next.Cursor), clockText(next.Last))
	}
	token := before.Token
	for _, r := range granted(before.Token, next, ef) {
		if r.Token <= token {
			return fmt.Errorf("token %d of %s follows %d", r.Token, clockText(r.Fire), token)
		}
		token = r.Token
	}
	if next.Token != token {
		return fmt.Errorf("state has token %d, but the latest token issued is %d", next.Token, token)
	}
	return nil
}

// granted returns the runs that a step claimed, for its own pod and for others, in token order.
func granted(token uint64, next *State, ef *Effects) []Run {
	all := slices.Clone(ef.Start)
	for _, r := range next.Runs {
		if IsUnaccepted(r.Claim) && r.Token > token {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b Run) int { return cmp.Compare(a.Token, b.Token) })
	return all
}

// ahead returns the time down to which state.Last may decrease in this step. An edit, a deletion or
// an unskip can restore skipped fire times, but never a fire time that has passed or became a run.
func (w *invariantChecker) ahead(next *State, ef *Effects) clock.Micros {
	if ef.Spec != nil || next.Mode == ModeDeleted || w.unskips {
		return w.settled
	}
	return clock.MaxInstant
}

// commit checks a step that was written against all earlier committed steps, and records it.
func (w *invariantChecker) commit(next *State, ef *Effects) error {
	if next.Last < min(w.last, w.ahead(next, ef)) {
		return fmt.Errorf("Last decreased from %s to %s across committed steps", clockText(w.last), clockText(next.Last))
	}
	if w.last = next.Last; w.last <= w.now-slack || next.find(w.last) != nil {
		w.settled = w.last
	}
	for i := range next.Runs { // a returned run may be claimed again with the same attempt number
		if r := &next.Runs[i]; r.Claim == "" && r.Attempt == w.attempts[r.Fire] {
			w.attempts[r.Fire]--
		}
	}
	for _, r := range granted(w.token, next, ef) {
		if r.Token <= w.token || r.Attempt <= w.attempts[r.Fire] {
			return fmt.Errorf("trigger %s is claimed twice: attempt %d token %d, after attempt %d token %d",
				clockText(r.Fire), r.Attempt, r.Token, w.attempts[r.Fire], w.token)
		}
		w.token, w.attempts[r.Fire] = r.Token, r.Attempt
	}
	return nil
}

// checkBounds checks that the counters add up, that no list exceeds its limit, and that no fire
// time has two runs.
func checkBounds(st *State) error {
	if st.Counts.Fires != st.Counts.Outcomes()+uint64(len(st.Runs)) {
		return fmt.Errorf("counters do not add up: %+v with %d live runs", st.Counts, len(st.Runs))
	}
	if len(st.Runs) > simswitch.MaxLiveRuns || len(st.Backfills) > maxBackfills || len(st.RequestIDs) > MaxRequestIDs || len(st.Recent) > storetype.MaxSlots {
		return fmt.Errorf("a list exceeds its limit: %d runs, %d backfills, %d request IDs, %d recent outcomes", len(st.Runs), len(st.Backfills), len(st.RequestIDs), len(st.Recent))
	}
	seen := map[clock.Micros]bool{}
	for i := range st.Runs {
		if f := st.Runs[i].Fire; seen[f] {
			return fmt.Errorf("trigger %s is live twice", clockText(f))
		}
		seen[st.Runs[i].Fire] = true
	}
	return nil
}

// checkRoundTrip checks that the state survives encoding and decoding.
func checkRoundTrip(st State) error {
	got, err := DecodeState(EncodeState(&st))
	if err != nil {
		return err
	}
	want := cloneState(&st)
	want.Compact = st.Compact && st.Mode != ModeDeleted // a tombstone's state is always JSON
	for i := range want.Recent {
		want.Recent[i] = stored(want.Recent[i])
	}
	if !reflect.DeepEqual(got, want) {
		return fmt.Errorf("read back\n%+v\nwant\n%+v", got, want)
	}
	return nil
}

// checkHasDueTime checks that a record with pending work has a due time.
func checkHasDueTime(sp *jobdef.Spec, st *State, ef *Effects) error {
	if ef.Due != 0 || ef.Remove || sp == nil {
		return nil
	}
	if len(st.Runs) > 0 || len(st.Backfills) > 0 || st.Mode == ModeDeleted || st.Mode == ModePaused && st.Until != 0 || st.Mode == ModeEnabled && st.Cursor != 0 {
		return fmt.Errorf("the record has pending work but no due time: %+v", st)
	}
	return nil
}

// checkStable steps the new state again at the same time. The second step may change the state only
// if the record was due. Conversely, a record that is due must have work to do, unless the pod
// cannot claim.
func checkStable(sp *jobdef.Spec, st State, ef *Effects, e Env) error {
	if sp == nil || ef.Remove {
		return nil
	}
	e.Free -= len(ef.Start)
	again, ef2 := Apply(sp, st, nil, e)
	isDue := ef.Due != 0 && dueTime(&st, ef) <= e.Now
	findable := slices.ContainsFunc(st.Runs, func(r Run) bool { return IsUnaccepted(r.Claim) }) // the record is due so that the assigned pod finds it
	switch {
	case ef2.Changed && !isDue:
		return fmt.Errorf("a second step changed the state, although it is not due until %s:\n%+v\n%+v", clockText(ef.Due), st, again)
	case !ef2.Changed && !ef2.NeedsSessions && ef2.Due != ef.Due && len(ef.Remaining) == 0:
		return fmt.Errorf("due time changed from %s to %s in a second step", clockText(ef.Due), clockText(ef2.Due))
	case isDue && !findable && !ef2.Changed && !ef2.NeedsSessions && e.Free > 0 && e.CanRun && e.Declines == nil:
		return fmt.Errorf("due %s, but there is nothing to do:\n%+v", clockText(ef.Due), st)
	}
	return nil
}

// dueTime returns when a record needs its next step, also if its index entry is a position.
func dueTime(st *State, ef *Effects) clock.Micros {
	switch line := lane.LineAt(ef.Due); {
	case ef.Queue != keyspace.WaitingQueue:
		return ef.Due
	case line < lane.FirstPlainLine:
		return (ef.Due - line.Start()) * clock.Second
	}
	return st.ReadyAt()
}

func cloneState(st *State) State {
	c := *st
	c.Runs, c.Backfills, c.RequestIDs, c.Recent = cloned(st.Runs), cloned(st.Backfills), cloned(st.RequestIDs), cloned(st.Recent)
	c.extra = slices.Clone(st.extra)
	return c
}

// cloned copies a slice. Like the decoder, it returns nil for an empty slice.
func cloned[T any](list []T) []T {
	if len(list) == 0 {
		return nil
	}
	return slices.Clone(list)
}
