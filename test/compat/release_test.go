package compat_test

import (
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// A check compares the binary of a release with the binary built from the current source.
type check func(t *testing.T, released, current string)

// run runs the check against each release, in parallel subtests.
func (c check) run(t *testing.T, current string, releases []string) {
	t.Helper()
	for _, commit := range releases {
		t.Run(commit[:7], func(t *testing.T) {
			t.Parallel()
			c(t, proctest.BuildReleased(t, commit), current)
		})
	}
}

// TestRelease compares interfaces and stored data. CI never retries it.
func TestRelease(t *testing.T) {
	t.Parallel()
	current, all := proctest.BuildBelfry(t), proctest.Releases()
	first, later := all[:1], all[1:]
	for name, c := range map[string]struct {
		check    check
		releases []string
	}{
		"commands":        {testCommands, all},
		"outputs":         {testOutputs(commandLines), first},
		"feature-outputs": {testOutputs(commandLines + featureLines), later},
		"stored":          {testStored, all},
		"newer":           {testNewer, first},
		"lapsed-schedule": {testLapsedSchedule, first},
		"http":            {testHTTP, later},
		"stored-features": {testStoredFeatures, later},
		"mixed-features":  {testMixedFeatures, later},
		"tasks":           {testTasks, all},
		"maintenance":     {testMaintenance, all},
		"migration":       {testMigration, all},
		"progress":        {testProgress, all},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.check.run(t, current, c.releases)
		})
	}
}

func TestMixedFleet(t *testing.T) {
	t.Parallel()
	check(testFleet).run(t, proctest.BuildBelfry(t), proctest.Releases())
}

func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	check(testUpgrade).run(t, proctest.BuildBelfry(t), proctest.Releases())
}
