package compat_test

import (
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestBaseline checks the documented interfaces of the latest release, and a rolling upgrade from it.
func TestBaseline(t *testing.T) {
	t.Parallel()
	commit := baseline()
	runChecks(t, proctest.BuildReleased(t, commit), proctest.BuildBelfry(t), map[string]check{
		"api":            func(t *testing.T, _, _ string) { testAPI(t, commit) },
		"commands":       testCommands,
		"outputs":        testOutputs,
		"http":           testHTTP,
		"remote-outputs": testRemoteOutputs,
		"remote-values":  testRemoteValues,

		"rolling-upgrade":     storeCheck(testUpgrade).on(commit, upgradePods, backends...),
		"mixed-fleet":         storeCheck(testFleet).on(commit, fleetPods, backends...),
		"mixed-features":      testMixedFeatures,
		"mixed-operations":    testMixedOperations,
		"mixed-lanes-level-1": storeCheck(testMixedLanes).at(1).on(commit, 1, "redis"),
		"mixed-lanes-level-2": storeCheck(testMixedLanes).at(2).on(commit, 1, "redis"),
		"mixed-overrides":     storeCheck(testMixedOverrides).at(2).on(commit, 1, "redis"),
		"mixed-archive":       testMixedArchive,
		"mixed-secrets":       testMixedSecrets,
		"mixed-declarations":  testMixedDeclarations,
		"downgraded-lanes":    testDowngradedLanes,
		"repeated-put":        testRepeatedPut,
		"progress":            testProgress,
		"failure-streak":      testFailureStreak,
	})
}

// TestRelease_Baseline runs the checks of the latest release that the CI tier has no time for.
func TestRelease_Baseline(t *testing.T) {
	t.Parallel()
	commit := baseline()
	runChecks(t, proctest.BuildReleased(t, commit), proctest.BuildBelfry(t), map[string]check{
		"mixed-overrides-level-1": storeCheck(testMixedOverrides).at(1).on(commit, 1, "redis"),
		"mixed-roster":            testMixedRoster,
	})
}
