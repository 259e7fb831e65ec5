package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const upgradePods = 4

// testUpgrade performs a rolling upgrade from the release to the current version, under a load of
// 100 triggers per second. No trigger may be missed or run twice.
func testUpgrade(t *testing.T, s store, released, current string) {
	const rate = 100
	var jobs strings.Builder
	jobs.WriteString("jobs:\n")
	for i := range rate {
		fmt.Fprintf(&jobs, "  - {id: job-%d, handler: record, schedule: every 1s, overlap: queue, misfire: {after: 1h}}\n", i)
	}
	w := startWorkload(t, s, current, jobs.String(), slices.Repeat([]string{released}, upgradePods)...)
	for index := range upgradePods {
		w.replace(index, current, "upgraded")
	}
	must(t, current, s, "upgrade finish")
	w.verify(current)
	w.expectBalanced(current, rate)
	w.stop()
}
