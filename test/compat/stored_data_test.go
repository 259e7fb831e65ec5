package compat_test

import (
	"maps"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// TestStoredData checks that the current version opens the data of the latest release.
func TestStoredData(t *testing.T) {
	t.Parallel()
	commit := baseline()
	runChecks(t, proctest.BuildReleased(t, commit), proctest.BuildBelfry(t), storedChecks(commit))
}

// TestRelease_StoredData checks that the current version opens the data of all other releases. For
// the latest release, it adds the backends that the CI tier has no time for.
func TestRelease_StoredData(t *testing.T) {
	t.Parallel()
	current := proctest.BuildBelfry(t)
	for _, commit := range proctest.Releases() {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			checks := map[string]check{}
			if commit != baseline() {
				checks = storedChecks(commit)
			}
			if since(commit, proctest.FifthRelease) {
				checks["lanes-level-1"] = storeCheck(testStoredLanes).at(1).on(commit, 1, backends...)
			}
			runChecks(t, proctest.BuildReleased(t, commit), current, checks)
		})
	}
}

// storedChecks returns a check for each kind of data that a release can store, by name.
func storedChecks(commit string) map[string]check {
	checks := map[string]check{"jobs": storeCheck(testStored).on(commit, 1, backends...)}
	if since(commit, proctest.SecondRelease) {
		maps.Copy(checks, map[string]check{
			"features": testStoredFeatures(commit).on(commit, 1, backends...),
			"secrets":  testStoredSecrets(commit),
		})
	}
	if since(commit, proctest.ThirdRelease) {
		maps.Copy(checks, map[string]check{
			"operations":          storeCheck(testStoredOperations).on(commit, 1, backends...),
			"backup":              testBackup,
			"resumed-migration":   testResumedMigration(commit),
			"abandoned-migration": testAbandonedMigration,
			"archive":             testArchive(commit),
			"archived-small-log":  testArchivedSmallLog,
			"archived-audit":      testArchivedAudit(commit),
			"declarations":        testStoredDeclarations,
			"split-notifications": testSplitNotifications,
		})
	}
	if since(commit, proctest.FourthRelease) {
		maps.Copy(checks, map[string]check{
			"lanes":       storeCheck(testStoredLanes).on(commit, 1, backends...),
			"definitions": testUnchangedDefinitions,
		})
	}
	if since(commit, proctest.FifthRelease) {
		maps.Copy(checks, map[string]check{
			"lanes-level-1": storeCheck(testStoredLanes).at(1).on(commit, 1, "redis"),
			"overrides":     testStoredOverrides,
		})
	}
	if since(commit, proctest.SixthRelease) {
		checks["problems"] = testStoredProblems(commit)
	}

	// Only one release stores each of these.
	switch commit {
	case proctest.FirstRelease:
		checks["lapsed-schedule"] = testLapsedSchedule
	case proctest.ThirdRelease:
		checks["backlog"] = testStoredBacklog
	case proctest.FourthRelease:
		checks["finish-upgrade"] = testFinishUpgrade
	}
	return checks
}

// readers returns the binaries that must be able to use a store after the current version has written
// to it. The baseline is among them, because its pods keep running during a rolling upgrade.
func readers(commit, released, current string) []string {
	if commit == baseline() {
		return []string{current, released}
	}
	return []string{current}
}
