//go:build belfrysim

package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

//nolint:gochecknoglobals // exists only in simulation builds
var breakReadBack, breakNoLast, breakEager, breakNoRenewal, breakAnyPod, breakAbsentDead, breakCrossServers, breakOwnClock, breakOldEpoch bool

//nolint:gochecknoglobals // exists only in simulation builds
var breakRetire, breakOneOffWaits, breakBackpressure, breakReceipts, breakTaskRollback, breakRate, breakLines, breakSnooze, breakCheckpoint bool

//nolint:gochecknoglobals // exists only in simulation builds
var breakSeal, breakWaiting, breakGroupMove, breakLockMove bool

//nolint:gochecknoglobals // variable only in simulation builds
var maxLiveRuns, maxOutbox, maxReceipts, maxHeldWaiters = storedRuns, storedOutbox, storedReceipts, defaultHeldWaiters

// SimLowCaps lowers four limits so that the simulation can reach them:
//   - The number of active runs.
//   - The number of triggers waiting to be sent to downstream jobs.
//   - The number of receipts, which record the triggers received from upstream jobs.
//   - The number of jobs that a pod holds while they wait for a slot in one group.
//
// The change affects the whole process. To undo it, call the returned function. Do not call either
// function while pods are running.
func SimLowCaps() (restore func()) {
	maxLiveRuns, maxOutbox, maxReceipts, maxHeldWaiters = 4, 2, 2, 2
	return func() {
		maxLiveRuns, maxOutbox, maxReceipts, maxHeldWaiters = storedRuns, storedOutbox, storedReceipts, defaultHeldWaiters
	}
}

const stickyThreshold = 4

// BreakRule makes the scheduler violate some of its correctness rules, so that tests can verify
// that the simulation detects the violations. The names argument is a comma-separated list of the
// rules to violate. If the list is empty, the scheduler obeys all rules again.
//
// BreakRule affects the whole process, so do not call it while pods are running. It exists only in
// builds with the "belfrysim" tag.
func BreakRule(names string) error {
	return SimBreak(names, map[string]*bool{
		"readback": &breakReadBack, "nolast": &breakNoLast, "eager": &breakEager, "norenew": &breakNoRenewal,
		"anypod": &breakAnyPod, "absentdead": &breakAbsentDead, "cross": &breakCrossServers, "ownclock": &breakOwnClock,
		"oldlife": &breakOldEpoch, "noretire": &breakRetire, "skiponce": &breakOneOffWaits,
		"dropfull": &breakBackpressure, "forgetreceipts": &breakReceipts, "skiptasks": &breakTaskRollback,
		"forgetstarts": &breakRate, "nolines": &breakLines, "countsnooze": &breakSnooze, "anycheckpoint": &breakCheckpoint,
		"noseal": &breakSeal, "nowait": &breakWaiting, "twogroups": &breakGroupMove, "twolocks": &breakLockMove,
	})
}

// SimBreak selects which correctness rules are violated during a simulation. The names argument is
// a comma-separated list of the rules to violate. The switches argument maps each rule name to a
// boolean variable.
//
// SimBreak sets a variable to true if its rule is listed, and to false otherwise. It returns an
// error if a listed rule is not in the map.
func SimBreak(names string, switches map[string]*bool) error {
	for _, s := range switches {
		*s = false
	}
	for name := range strings.SplitSeq(names, ",") {
		if name == "" {
			continue
		}
		s, ok := switches[name]
		if !ok {
			return fmt.Errorf("unknown rule %q", name)
		}
		*s = true
	}
	return nil
}

// A SimState is a read-only copy of the parts of a job's state that the simulation checks.
type SimState struct {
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
}

// A SimRun is a run that is queued or in progress.
type SimRun struct {
	Fire, Nominal  time.Time
	Attempt, Moves int
	Cause          Cause
	Claim, Owner   string // empty while the run is waiting to be claimed
	Token          uint64
	At, Due        time.Time
	Cancel         string
	Retired        bool // the job was re-created or rescheduled during this attempt
}

// SimDecode decodes the [Record.State] of a job.
func SimDecode(b []byte) (SimState, error) {
	st, err := decodeState(b)
	if err != nil {
		return SimState{}, err
	}
	out := SimState{
		Rev: st.SpecRev, Mode: []string{"enabled", "paused", "deleted"}[st.Mode], Cursor: st.Cursor.time(), Last: st.Last.time(), Until: st.Until.time(),
		Token: st.Token, Claimed: st.Claimed, Seq: st.Seq, Fills: len(st.Backfills), Counts: st.Counts.public(len(st.Runs)),
		Checkpoint: string(st.Checkpoint.payload().data),
	}
	for i := range st.Runs {
		r := &st.Runs[i]
		out.Runs = append(out.Runs, SimRun{
			Fire: r.Fire.time(), Nominal: r.Nominal.time(), Attempt: r.Attempt, Moves: r.Takeovers, Cause: r.Cause, Claim: r.Claim,
			Owner: r.owner(), Token: r.Token, At: r.At.time(), Due: r.Due.time(), Cancel: r.Cancel, Retired: r.Retired != nil,
		})
	}
	for _, o := range st.Rollouts {
		out.Waiting = slices.AppendSeq(out.Waiting, maps.Values(o.Pods))
	}
	for i := range st.Recent {
		out.Recent = append(out.Recent, publicOutcome(&spec{}, &st.Recent[i]))
	}
	return out, nil
}

// SimJob decodes a [Record.Spec] and returns the job's definition and revision.
func SimJob(b []byte) (Job, uint64, error) {
	sp, err := decodeSpec(b)
	if err != nil {
		return Job{}, 0, err
	}
	return sp.Job, sp.Rev, nil
}

// SimDayOff reports whether t falls on one of the job's excluded dates.
func SimDayOff(j *Job, t time.Time) bool {
	_, off := j.Schedule.excludedUntil(t)
	return off
}

// SimCame returns the time at which job j is due to run for the given fire time. The result is the
// fire time plus the delay from [Job.Jitter].
func SimCame(j Job, fire time.Time) time.Time { return newSpec(j, 1).dueAt(microsOf(fire)).time() }
