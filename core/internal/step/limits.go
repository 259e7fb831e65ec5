package step

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

const (
	// MaxSessionTTL is the largest allowed core.Options.SessionTTL.
	MaxSessionTTL = 10 * time.Minute

	// IncidentOverlap is how much earlier than a newer incident an older one may have ended.
	IncidentOverlap = 10 * clock.Second

	// MaxLead is the longest claim lead time that a pod uses.
	MaxLead = 500 * clock.Millisecond

	// GroupWait is how long a pod holds a job that waits for a slot before it renews the hold.
	GroupWait = 5 * clock.Second
)

// These constants limit the size of a job's record, together with simswitch.MaxLiveRuns,
// simswitch.MaxOutbox and simswitch.MaxReceipts, which the simulation can lower. docs/reference/limits.md
// describes what happens at each limit.
const (
	// queueBytes is the state size, without history, at which a job accepts no more runs. The rest
	// of storetype.MaxState is reserved for the claims, attempts and outbox entries of the accepted
	// runs.
	queueBytes = 30 << 10

	shortCancel = 16 // bytes kept of a cancel reason when the state is too large
)

// QueueFull reports whether the job has no room for another manual or downstream run.
func (state *State) QueueFull() bool { return !state.hasRoomFor("") }

// hasRoomFor reports whether the job can queue a run with the given parameter values.
func (state *State) hasRoomFor(params jobtype.ParamValues) bool {
	if len(state.Runs)+len(state.Rollouts) >= simswitch.MaxLiveRuns {
		return false
	}
	if len(state.Runs)+len(state.Rollouts) == 0 {
		return true
	}
	work := *state
	work.Recent = nil
	return work.size()+len(params) < queueBytes
}

// fit shrinks the state until it is within the store's size limit. It first shortens cancel
// reasons, and then drops old outcomes. It never removes pending work.
func (state *State) fit() {
	const alwaysFit = 8 // a state with this many runs, no extension and no parameter values always fits
	small := len(state.Runs) <= alwaysFit && !state.extended() && !state.hasParams()
	if small || !state.oversized() {
		return
	}
	for i := range state.Runs {
		state.Runs[i].Cancel = textutil.Head(state.Runs[i].Cancel, shortCancel)
	}
	for len(state.Recent) > 1 && state.oversized() {
		state.dropOldest(len(state.Recent) / 2)
	}
}

func (state *State) oversized() bool {
	return state.size() > storetype.MaxState-storetype.MaxKey // the margin is for fields that the pod adds
}

// size returns the length of the JSON form, to which any state may have to be converted.
func (state *State) size() int { return len(appendJSONState(state.newBuffer(), state)) }
