//go:build belfrysim

package rules

import (
	"fmt"
	"strings"
)

//nolint:gochecknoglobals // exists only in simulation builds
var BreakReadBack, BreakNoLast, BreakEager, BreakNoRenewal, BreakAnyPod, BreakAbsentDead, BreakCrossServers, BreakOwnClock, BreakOldEpoch bool

//nolint:gochecknoglobals // exists only in simulation builds
var BreakRetire, BreakOneOffWaits, BreakBackpressure, BreakReceipts, BreakTaskRollback, BreakRate, BreakLines, BreakSnooze, BreakCheckpoint bool

//nolint:gochecknoglobals // exists only in simulation builds
var BreakSeal, BreakWaiting, BreakGroupMove, BreakLockMove bool

//nolint:gochecknoglobals // variable only in simulation builds
var MaxLiveRuns, MaxOutbox, MaxReceipts, MaxHeldWaiters = StoredRuns, storedOutbox, storedReceipts, defaultHeldWaiters

// LowerLimits lowers four limits so that the simulation can reach them:   - The number of active runs.   - The number of triggers waiting to be sent to downstream jobs.   - The number of receipts, which record the triggers received from upstream jobs.   - The number of jobs that a pod holds while they wait for a slot in one group.
func LowerLimits() (restore func()) {
	MaxLiveRuns = 4
	MaxOutbox = 2
	MaxReceipts = 2
	MaxHeldWaiters = 2
	return func() {
		MaxLiveRuns = StoredRuns
		MaxOutbox = storedOutbox
		MaxReceipts = storedReceipts
		MaxHeldWaiters = defaultHeldWaiters
	}
}

const StickyThreshold = 4

// Break makes the scheduler violate some of its correctness rules, so that tests can verify that the simulation detects the violations.
func Break(names string) error {
	return SetSwitches(names, map[string]*bool{
		"readback":       &BreakReadBack,
		"nolast":         &BreakNoLast,
		"eager":          &BreakEager,
		"norenew":        &BreakNoRenewal,
		"anypod":         &BreakAnyPod,
		"absentdead":     &BreakAbsentDead,
		"cross":          &BreakCrossServers,
		"ownclock":       &BreakOwnClock,
		"oldlife":        &BreakOldEpoch,
		"noretire":       &BreakRetire,
		"skiponce":       &BreakOneOffWaits,
		"dropfull":       &BreakBackpressure,
		"forgetreceipts": &BreakReceipts,
		"skiptasks":      &BreakTaskRollback,
		"forgetstarts":   &BreakRate,
		"nolines":        &BreakLines,
		"countsnooze":    &BreakSnooze,
		"anycheckpoint":  &BreakCheckpoint,
		"noseal":         &BreakSeal,
		"nowait":         &BreakWaiting,
		"twogroups":      &BreakGroupMove,
		"twolocks":       &BreakLockMove,
	})
}

// SetSwitches selects which correctness rules are violated during a simulation.
func SetSwitches(names string, switches map[string]*bool) error {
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
