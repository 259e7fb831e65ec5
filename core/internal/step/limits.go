package step

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/rules"
	"github.com/belfry-io/belfry/core/storetype"
)

// These constants limit the size of a job's record. docs/reference/limits.md describes what happens
// at each limit. Other code uses the first three through rules.MaxLiveRuns, rules.MaxOutbox and rules.MaxReceipts,
// which the simulation can lower.
const (

	// queueBytes is the state size, without history, at which a job accepts no more runs. The rest of
	// MaxState is reserved for the claims, attempts and outbox entries of the accepted runs.
	queueBytes = 30 << 10

	shortCancel = 16 // bytes kept of a cancel reason when the state is too large
)

// QueueFull reports whether the job has no room for another manual or downstream run.
func (state *State) QueueFull() bool {
	if len(state.Runs)+len(state.Rollouts) >= rules.MaxLiveRuns {
		return true
	}
	if len(state.Runs)+len(state.Rollouts) == 0 {
		return false
	}
	work := *state
	work.Recent = nil
	return len(EncodeState(&work)) >= queueBytes
}

// fit shrinks the state until it is within the store's size limit. It first shortens cancel
// reasons, and then drops old outcomes. It never removes pending work.
func (state *State) fit() {
	const alwaysFit = 8 // a state with this many runs and no extension always fits
	if len(state.Runs) <= alwaysFit && !state.extended() || len(EncodeState(state)) <= storetype.MaxState-storetype.MaxKey {
		return
	}
	for i := range state.Runs {
		state.Runs[i].Cancel = format.FirstBytes(state.Runs[i].Cancel, shortCancel)
	}
	for len(state.Recent) > 1 && len(EncodeState(state)) > storetype.MaxState-storetype.MaxKey { // the margin is for fields that the pod adds
		state.dropOldest(len(state.Recent) / 2)
	}
}

// MaxSessionTTL is the largest allowed [Options.SessionTTL].
const MaxSessionTTL = 10 * time.Minute

// IncidentOverlap is how much earlier than a newer incident an older one may have ended.
const IncidentOverlap = 10 * clock.Second

const MaxLead = 500 * clock.Millisecond

const GroupWait = 5 * clock.Second // how long the pod holds a job that waits for a slot before it renews the hold
