package compat_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestLatestRelease tests the current source against the last entry of [proctest.Releases].
func TestLatestRelease(t *testing.T) {
	t.Parallel()
	all := proctest.Releases()
	testReleases(t, all[len(all)-1:])
}

// TestRelease_OlderReleases tests the current source against all other releases.
func TestRelease_OlderReleases(t *testing.T) {
	t.Parallel()
	all := proctest.Releases()
	testReleases(t, all[:len(all)-1])
}

func testReleases(t *testing.T, commits []string) {
	t.Helper()
	current := proctest.BuildBelfry(t)
	for _, commit := range commits {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			released := proctest.BuildReleased(t, commit)
			for name, c := range checksFor(commit) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					c(t, released, current)
				})
			}
		})
	}
}

// A check compares the binary of a release with the binary built from the current source.
type check func(t *testing.T, released, current string)

// checksFor returns the checks that apply to a release, by name. A new release gets all checks of
// the release before it.
func checksFor(commit string) map[string]check {
	backends := []string{"redis", "etcd", "raft"}
	checks := map[string]check{
		"api":             func(t *testing.T, _, _ string) { testAPI(t, commit) },
		"source":          func(t *testing.T, _, _ string) { testSource(t, commit) },
		"commands":        testCommands,
		"outputs":         testOutputs(commandLines),
		"stored":          storeCheck(testStored).on(commit, 1, backends...),
		"progress":        testProgress,
		"mixed-fleet":     storeCheck(testFleet).on(commit, fleetPods, backends...),
		"rolling-upgrade": storeCheck(testUpgrade).on(commit, upgradePods, "redis", "raft"),
	}
	if since(commit, proctest.SecondRelease) {
		maps.Copy(checks, map[string]check{
			"outputs":         testOutputs(commandLines + featureLines),
			"http":            testHTTP(requests),
			"stored-features": storeCheck(testStoredFeatures).on(commit, 1, backends...),
			"mixed-features":  testMixedFeatures,
		})
	} else {
		maps.Copy(checks, map[string]check{
			"newer":           testNewer,
			"lapsed-schedule": testLapsedSchedule,
			"resumed-timing":  testResumedTiming,
		})
	}
	if commit == proctest.SecondRelease {
		checks["dropped-join"] = testDroppedJoin
	}
	if since(commit, proctest.ThirdRelease) {
		maps.Copy(checks, map[string]check{
			"outputs":             testOutputs(commandLines + featureLines + operationLines),
			"http":                testHTTP(requests + operationRequests),
			"remote-outputs":      testRemoteOutputs(commandLines + featureLines + operationLines),
			"remote-values":       testRemoteValues,
			"stored-operations":   storeCheck(testStoredOperations).on(commit, 1, backends...),
			"mixed-operations":    testMixedOperations,
			"backup":              testBackup,
			"resumed-migration":   testResumedMigration,
			"abandoned-migration": testAbandonedMigration,
			"archive":             testArchive,
			"archived-audit":      testArchivedAudit(commit),
			"declarations":        testDeclarations,
			"split-notifications": testSplitNotifications,
			"failure-streak":      testFailureStreak,
		})
	} else {
		maps.Copy(checks, map[string]check{
			"unknown-tasks":       testUnknownTasks,
			"unknown-maintenance": testUnknownMaintenance,
			"unknown-migration":   testUnknownMigration,
		})
	}
	maps.Copy(checks, laneChecksFor(commit))
	maps.Copy(checks, levelChecksFor(commit, backends))
	return checks
}

// laneChecksFor returns the checks that depend on whether a release has the features of version 0.4.0.
func laneChecksFor(commit string) map[string]check {
	const lines = commandLines + featureLines + operationLines + laneLines
	switch {
	case since(commit, proctest.FourthRelease):
		return map[string]check{
			"outputs":          testOutputs(lines),
			"remote-outputs":   testRemoteOutputs(lines),
			"http":             testHTTP(requests + operationRequests + laneRequests),
			"repeated-put":     testRepeatedPut,
			"archive-segments": testSegments,
		}
	case commit == proctest.ThirdRelease:
		return map[string]check{
			"unknown-timing": testUnknownTiming,
			"remote-timing":  testRemoteTiming,
			"backlog":        testBacklog,
			"mixed-join":     testMixedJoin,
			"archive-mixed":  testMixedArchive,
		}
	}
	return map[string]check{"unknown-timing": testUnknownTiming}
}

// levelChecksFor returns the checks that depend on whether a release has the store levels and the
// other features of version 0.5.0.
func levelChecksFor(commit string, backends []string) map[string]check {
	if since(commit, proctest.FifthRelease) {
		return map[string]check{ // TestRelease_Levels has more
			"outputs":              testOutputs(linesWithOverrides),
			"http":                 testHTTP(requests + operationRequests + laneRequests + overrideRequests),
			"stored-lanes-level-1": storeCheck(testStoredLanes).at(1).on(commit, 1, "redis"),
			"stored-lanes-level-2": storeCheck(testStoredLanes).at(2).on(commit, 1, backends...),
			"mixed-lanes-level-1":  storeCheck(testMixedLanes).at(1).on(commit, 1, "redis"),
			"mixed-lanes-level-2":  storeCheck(testMixedLanes).at(2).on(commit, 1, "redis"),
			"mixed-overrides":      storeCheck(testMixedOverrides).at(2).on(commit, 1, "redis"),
			"downgraded-lanes":     testDowngradedLanes(""),
		}
	}
	checks := map[string]check{"parameters": testParameters, "unknown-feature": testUnknownFeature}
	if commit == proctest.FourthRelease {
		maps.Copy(checks, map[string]check{
			"stored-lanes":          storeCheck(testStoredLanes).on(commit, 1, backends...),
			"downgraded-lanes":      testDowngradedLanes("upgrade undo"),
			"mixed-lanes":           storeCheck(testMixedLanes).on(commit, 1, "redis"),
			"unknown-feature-lanes": testUnknownFeatureInLanes,
			"unlisted-feature":      testUnlistedFeature,
			"override-commands":     testOverrideCommands,
			"compact-tasks":         testCompactTasks,
		})
	}
	return checks
}

// since reports whether commit is the release first or a later release.
func since(commit, first string) bool {
	return slices.Index(proctest.Releases(), commit) >= slices.Index(proctest.Releases(), first)
}
