package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const upgradePods = 4

// testUpgrade returns a check that performs a rolling upgrade from the release to the current version,
// on a store at the given level. The load is 100 triggers per second, and ordered and grouped tasks from
// the commands of both versions. No trigger or task may be missed, run twice or run out of order.
//
// The queue "held" builds up a backlog, which pods of both versions then run together.
func testUpgrade(level int) storeCheck {
	const rate = 100
	var jobs strings.Builder
	jobs.WriteString("jobs:\n")
	for i := range rate {
		fmt.Fprintf(&jobs, "  - {id: job-%d, handler: record, schedule: every 1s, overlap: queue, misfire: {after: 1h}}\n", i)
	}
	return func(t *testing.T, s store, released, current string) {
		w := startWorkload(t, s, current, jobs.String(), slices.Repeat([]string{released}, upgradePods)...)
		x := newScenario(t, s)
		x.setLevel(released, level)
		x.do(released, "maintenance hold --queue held --reason backlog")
		want := x.enqueueGroups(released, "held", 100)
		p := x.startProducer(current, released)
		for index := range upgradePods {
			p.await(10)
			if index == upgradePods/2 {
				x.do(released, "maintenance resume --queue held")
				p.await(10)
			}
			w.replace(index, current, "upgraded")
		}
		p.await(10)
		x.do(current, "upgrade finish")
		p.await(10)
		p.verify(want)

		w.verify(current)
		w.expectBalanced(current, rate)
		w.stop()
		x.expect(want)
	}
}
