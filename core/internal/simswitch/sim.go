//go:build belfrysim

package simswitch

import (
	"fmt"
	"strings"
)

// These are the switches that [Break] sets. They are described in switches.go.
//
//nolint:gochecknoglobals // variable only in simulation builds
var (
	BreakReadBack     bool
	BreakNoLast       bool
	BreakEager        bool
	BreakNoRenewal    bool
	BreakAnyPod       bool
	BreakAbsentDead   bool
	BreakCrossServers bool
	BreakOwnClock     bool
	BreakRetire       bool
	BreakOneOffWaits  bool
	BreakBackpressure bool
	BreakReceipts     bool
	BreakOldEpoch     bool
	BreakTaskRollback bool
	BreakRate         bool
	BreakLines        bool
	BreakSnooze       bool
	BreakCheckpoint   bool
	BreakDeadline     bool
	BreakDebounce     bool
	BreakSeal         bool
	BreakWaiting      bool
	BreakGroupMove    bool
	BreakLockMove     bool
	BreakConfirm      bool
	BreakOverride     bool
	BreakOrderedGate  bool
	BreakFullHead     bool
	BreakOffers       bool
	BreakSweep        bool
	BreakClaimTime    bool
)

// StickyThreshold is lower than in switches.go, because the simulation has fewer jobs.
const StickyThreshold = 4

// These are the limits that [LowerLimits] changes. They are described in limits.go.
//
//nolint:gochecknoglobals // variable only in simulation builds
var (
	MaxLiveRuns    = StoredRuns
	MaxOutbox      = storedOutbox
	MaxReceipts    = storedReceipts
	MaxHeldWaiters = defaultHeldWaiters
)

// LowerLimits lowers the limits so that the simulation can reach them.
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

// These are the values that [ShrinkLanes] and [ShrinkHash] change. See switches.go.
//
//nolint:gochecknoglobals // variable only in simulation builds
var (
	LanePage     = defaultLanePage
	MaxLanes     = defaultLanes
	MaxHeadTasks = defaultHeadTasks
	ScanPage     = defaultScanPage
	SmallHash    bool
)

// ShrinkLanes shrinks the pages and caches of lanes so that a small simulation exceeds them.
func ShrinkLanes() (restore func()) {
	LanePage = 2
	MaxLanes = 16
	MaxHeadTasks = 48
	ScanPage = 16
	return func() {
		LanePage = defaultLanePage
		MaxLanes = defaultLanes
		MaxHeadTasks = defaultHeadTasks
		ScanPage = defaultScanPage
	}
}

// ShrinkHash makes the hashes of groups collide.
func ShrinkHash() (restore func()) {
	SmallHash = true
	return func() { SmallHash = false }
}

// These are the values that [ShrinkFleet] and [ShrinkHelpers] change. See limits.go.
//
//nolint:gochecknoglobals // variable only in simulation builds
var (
	SmallFleet = defaultSmallFleet
	Helpers    = defaultHelpers
)

// ShrinkHelpers sends the first offer of a task to about one pod.
func ShrinkHelpers() (restore func()) {
	Helpers = 1
	return func() { Helpers = defaultHelpers }
}

// ShrinkFleet makes two pods behave like a large fleet.
func ShrinkFleet() (restore func()) {
	SmallFleet = 1
	return func() { SmallFleet = defaultSmallFleet }
}

// Break turns on the switches in the comma-separated list names, and turns off all others. Do not
// call it while pods are running.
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
		"nodeadline":     &BreakDeadline,
		"dropdebounce":   &BreakDebounce,
		"noseal":         &BreakSeal,
		"nowait":         &BreakWaiting,
		"twogroups":      &BreakGroupMove,
		"twolocks":       &BreakLockMove,
		"firstread":      &BreakConfirm,
		"staleoverride":  &BreakOverride,
		"nogate":         &BreakOrderedGate,
		"norewind":       &BreakFullHead,
		"nooffers":       &BreakOffers,
		"latesweep":      &BreakSweep,
		"lateclaim":      &BreakClaimTime,
	})
}

// SetSwitches is like [Break] for the given switches. It returns an error for an unknown name.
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
