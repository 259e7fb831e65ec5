package compat_test

import (
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestRelease_Baseline checks the documented interfaces of the latest release, and a rolling upgrade from it.
func TestRelease_Baseline(t *testing.T) {
	t.Parallel()
	commit := baseline()
	runChecks(t, proctest.BuildReleased(t, commit), proctest.BuildBelfry(t), map[string]check{
		"api":            func(t *testing.T, _, _ string) { testAPI(t, commit) },
		"commands":       testCommands,
		"outputs":        testOutputs,
		"http":           testHTTP,
		"remote-outputs": testRemoteOutputs,
		"remote-values":  testRemoteValues,

		"rolling-upgrade-level-1": testUpgrade(1).on(commit, upgradePods, backends...),
		"rolling-upgrade-level-2": testUpgrade(2).on(commit, upgradePods, backends...),

		"mixed-fleet":             storeCheck(testFleet).on(commit, fleetPods, backends...),
		"mixed-features":          testMixedFeatures,
		"mixed-operations":        testMixedOperations,
		"mixed-lanes-level-1":     storeCheck(testMixedLanes).at(1).on(commit, 1, "redis"),
		"mixed-lanes-level-2":     storeCheck(testMixedLanes).at(2).on(commit, 1, "redis"),
		"mixed-overrides-level-1": storeCheck(testMixedOverrides).at(1).on(commit, 1, "redis"),
		"mixed-overrides-level-2": storeCheck(testMixedOverrides).at(2).on(commit, 1, "redis"),
		"mixed-roster":            testMixedRoster,
		"mixed-archive":           testMixedArchive,
		"mixed-secrets":           testMixedSecrets,
		"mixed-declarations":      testMixedDeclarations,
		"downgraded-lanes":        testDowngradedLanes,
		"repeated-put":            testRepeatedPut,
		"progress":                testProgress,
		"failure-streak":          testFailureStreak,
	})
}
