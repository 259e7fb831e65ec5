package compat_test

import (
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestRelease_Baseline checks the documented interfaces of the latest release, and a rolling upgrade from it.
func TestRelease_Baseline(t *testing.T) {
	t.Parallel()
	runChecks(t, proctest.BuildReleased(t, proctest.Baseline), proctest.BuildBelfry(t), map[string]check{
		"api":            func(t *testing.T, _, _ string) { testAPI(t, proctest.Baseline) },
		"commands":       testCommands,
		"outputs":        testOutputs,
		"http":           testHTTP,
		"remote-outputs": testRemoteOutputs,
		"remote-values":  testRemoteValues,

		"rolling-upgrade-level-1": testUpgrade(1).on(upgradePods, backends...),
		"rolling-upgrade-level-2": testUpgrade(2).on(upgradePods, backends...),

		"mixed-fleet":             storeCheck(testFleet).on(fleetPods, backends...),
		"mixed-features":          testMixedFeatures,
		"mixed-operations":        testMixedOperations,
		"mixed-lanes-level-1":     storeCheck(testMixedLanes).at(1).on(1, "redis"),
		"mixed-lanes-level-2":     storeCheck(testMixedLanes).at(2).on(1, "redis"),
		"mixed-overrides-level-1": storeCheck(testMixedOverrides).at(1).on(1, "redis"),
		"mixed-overrides-level-2": storeCheck(testMixedOverrides).at(2).on(1, "redis"),
		"mixed-roster":            testMixedRoster,
		"mixed-archive":           testMixedArchive,
		"mixed-secrets":           testMixedSecrets,
		"mixed-declarations":      testMixedDeclarations,
		"downgraded-lanes":        testDowngradedLanes,
		"finish-upgrade":          storeCheck(testFinishUpgrade).at(1).on(1, "redis"),
		"stored-data":             testBaselineAfterCurrent,
		"definitions":             testUnchangedDefinitions,
		"repeated-put":            testRepeatedPut,
		"progress":                testProgress,
		"failure-streak":          testFailureStreak,
	})
}

// A check compares the binary of a release with the binary built from the current source.
type check func(t *testing.T, released, current string)

// runChecks runs each check in a parallel subtest.
func runChecks(t *testing.T, released, current string, checks map[string]check) {
	t.Helper()
	for name, c := range checks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c(t, released, current)
		})
	}
}
