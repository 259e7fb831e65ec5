//go:build belfrysim

package core

import (
	"maps"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A SimState is a read-only copy of the parts of a job's state that the simulation checks.
type SimState struct {
	Epoch        string
	Rev          uint64 // revision of the job's definition
	Mode         string // "enabled", "paused" or "deleted"
	Cursor, Last time.Time
	Until        time.Time // end of a timed pause
	Token        uint64
	Claimed      uint64 // number of scheduled triggers claimed, as counted for MaxRuns
	Seq          uint64 // number of outcomes recorded; a skipped range counts as one
	Fills        int    // number of backfills in progress
	Runs         []SimRun
	Waiting      []string  // sessions whose every_pod runs wait in a rollout
	Recent       []Outcome // the latest Job.Keep outcomes, oldest first
	Counts       Counts
	Checkpoint   string
	Outbox       []SimOutboxEntry
}

// A SimOutboxEntry is an outcome that some downstream jobs have not acknowledged yet.
type SimOutboxEntry struct {
	ID       int64
	Fire     time.Time
	Kind     OutcomeKind
	AllPods  bool // the run completes a success of an every_pod job on all pods
	Backfill bool // a backfill has caused the run
	To       []string
}

// A SimRun is a run that is queued or in progress.
type SimRun struct {
	Fire, Nominal  time.Time
	Attempt, Moves int
	Cause          Cause
	After          string // the upstream job that triggered the run
	Claim, Owner   string // empty while the run is waiting to be claimed
	Token          uint64
	At, Due        time.Time
	Cancel         string
	Backfill       bool // a backfill has caused the run, directly or through upstream jobs
	Retired        bool // the job was re-created or rescheduled during this attempt
}

// SimDecode decodes the [storetype.Record.State] of a job.
func SimDecode(b []byte) (SimState, error) {
	state, err := step.DecodeState(b)
	if err != nil {
		return SimState{}, err
	}
	out := SimState{
		Epoch:      state.Epoch,
		Rev:        state.SpecRev,
		Mode:       []string{"enabled", "paused", "deleted"}[state.Mode],
		Cursor:     state.Cursor.Time(),
		Last:       state.Last.Time(),
		Until:      state.Until.Time(),
		Token:      state.Token,
		Claimed:    state.Claimed,
		Seq:        state.Seq,
		Fills:      len(state.Backfills),
		Counts:     countsOf(state.Counts, len(state.Runs)),
		Checkpoint: string(state.Checkpoint.Payload().Bytes()),
	}
	for i := range state.Runs {
		r := &state.Runs[i]
		out.Runs = append(out.Runs, SimRun{
			Fire:    r.Fire.Time(),
			Nominal: r.Nominal.Time(),
			Attempt: r.Attempt,
			Moves:   r.Takeovers,
			Cause:   r.Cause,
			After:   r.Origin.Trigger().Job,
			Claim:   r.Claim,
			Owner:   r.Owner(),
			Token:   r.Token,
			At:      r.At.Time(),
			Due:     r.Due.Time(),
			Cancel:  r.Cancel,
			Retired: r.Retired != nil,

			Backfill: r.FromBackfill(),
		})
	}
	if state.HasOutbox() {
		for _, e := range state.Chain.Outbox {
			out.Outbox = append(out.Outbox, SimOutboxEntry{ID: int64(e.ID), Fire: e.Fire.Time(), Kind: e.Kind, AllPods: e.AllPods, Backfill: e.Backfill, To: e.To})
		}
	}
	for _, o := range state.Rollouts {
		out.Waiting = slices.AppendSeq(out.Waiting, maps.Values(o.Pods))
	}
	for i := range state.Recent {
		out.Recent = append(out.Recent, step.SummaryOutcome(&jobdef.Spec{}, &state.Recent[i]))
	}
	return out, nil
}

// SimJob decodes a record's Spec and returns the job's definition and revision.
func SimJob(rec *Record) (Job, uint64, error) {
	spec, err := jobdef.DecodeRecord(rec)
	if err != nil {
		return Job{}, 0, err
	}
	return publicJob(&spec.Job), spec.Rev, nil
}

// SimDayOff reports whether the date of t, in t's location, is one of the job's excluded dates. It
// ignores the time zones of the job's schedule, of which a union can have several.
func SimDayOff(j *Job, t time.Time) bool {
	inUTC := schedule.Every(time.Second).Excluding(j.internal().FireSchedule().Exclusions())
	_, off := inUTC.ExcludedUntil(DayOf(t.Date()).In(time.UTC))
	return off
}

// SimLowCaps lowers four limits so that the simulation can reach them:
//   - The number of active runs.
//   - The number of triggers waiting to be sent to downstream jobs.
//   - The number of receipts, which record the triggers received from upstream jobs.
//   - The number of jobs that a pod holds while they wait for a slot in one group.
//
// The change affects the whole process. To undo it, call the returned function. Do not call either
// function while pods are running.
func SimLowCaps() (restore func()) { return simswitch.LowerLimits() }

// SimSmallLanes shrinks the pages in which a pod reads waiting tasks, and its caches of those tasks.
// Like [SimLowCaps], it affects the whole process.
func SimSmallLanes() (restore func()) { return simswitch.ShrinkLanes() }

// SimFewHelpers sends the first offer of a task to about one pod. Do not call it while pods are running.
func SimFewHelpers() (restore func()) { return simswitch.ShrinkHelpers() }

// SimLargeFleet makes two pods behave like a large fleet. Do not call it while pods are running.
func SimLargeFleet() (restore func()) { return simswitch.ShrinkFleet() }

// SimSmallHash reduces the hash by which the index stores groups to four values, so that groups
// collide. Like [SimLowCaps], it affects the whole process.
func SimSmallHash() (restore func()) { return simswitch.ShrinkHash() }

// BreakRule makes the scheduler violate some of its correctness rules, so that tests can verify
// that the simulation detects the violations. The names argument is a comma-separated list of the
// rules to violate. If the list is empty, the scheduler obeys all rules again.
//
// BreakRule affects the whole process, so do not call it while pods are running. It exists only in
// builds with the "belfrysim" tag.
func BreakRule(names string) error { return simswitch.Break(names) }

// SimBreak selects which correctness rules are violated during a simulation. The names argument is
// a comma-separated list of the rules to violate. The switches argument maps each rule name to a
// boolean variable.
//
// SimBreak sets a variable to true if its rule is listed, and to false otherwise. It returns an
// error if a listed rule is not in the map.
func SimBreak(names string, switches map[string]*bool) error {
	return simswitch.SetSwitches(names, switches)
}
