package compat_test

import (
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// The long misfire threshold makes a late fire time run instead of being skipped.
const fleetJobs = `
jobs:
  - {id: job-0, handler: record, schedule: every 1s, overlap: queue, misfire: {after: 1h}}
  - {id: job-1, handler: record, schedule: every 1s, overlap: queue, misfire: {after: 1h}, recover: rerun}
  - {id: job-2, handler: record, schedule: every 1s, overlap: queue, misfire: {after: 1h}, claim: at}
  - {id: job-3, handler: record, schedule: every 500ms, overlap: queue, misfire: {after: 1h}}
  - {id: job-4, handler: record, schedule: cron * * * * * * UTC, overlap: queue, misfire: {after: 1h}}
`

const fleetPods = 3

// testFleet runs a mixed-version cluster of three pods, upgrades one pod and downgrades another.
// Every trigger must run once, and each version must be able to read the other's data.
func testFleet(t *testing.T, s store, released, current string) {
	w := startWorkload(t, s, current, fleetJobs, released, released, current)
	must(t, current, s, `job add fails --every 1s --keep 200 --retry-max 2 --retry-delay 100ms -- sh -c "echo broken >&2; exit 3"`)
	must(t, released, s, `job add prints --every 1s --keep 200 -- sh -c "echo fine"`)
	work := func() {
		for _, job := range []string{"prints", "fails"} {
			want := min(countField(t, s, current, job, "recent")+2, 200)
			waitfor.Condition(t, job+" has new outcomes", func() bool { return countField(t, s, current, job, "recent") >= want })
		}
	}
	work()
	w.replace(1, current, "upgraded")
	work()
	w.replace(2, released, "downgraded")
	work()

	w.verify(released, current)
	for _, bin := range []string{released, current} {
		w.expectBalanced(bin, 7)
		must(t, bin, s, "runs fails")
		must(t, bin, s, "why prints")
	}
	must(t, released, s, "job delete fails")
	must(t, current, s, "job delete prints")
	w.stop()
}
