package compat_test

import "testing"

const mixedFeatures = `
job add third --schedule manual --queue old -- sh DIR/program
job add second --schedule manual --queue new --on-success third -- sh DIR/program
job add first --schedule manual --queue old --on-success second -- sh DIR/program
job add holder --schedule manual --queue old --group db -- sh DIR/program hold
job add waiter --schedule manual --queue new --group db -- sh DIR/program
job add everywhere --schedule manual --every-pod zone=a -- sh DIR/program
job run holder
`

// testMixedFeatures runs a chain, a group and an every_pod job across pods of both versions.
func testMixedFeatures(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	startServing(t, released, x.s, "old", "--queues", "default,old", "--label", "zone=a")
	startServing(t, current, x.s, "new", "--queues", "default,new", "--label", "zone=a")
	x.do(current, mixedFeatures)
	want := map[string]int{"holder": 1}
	x.expect(want)
	x.do(released, "job run waiter")
	for i, bin := range []string{released, current, released, current} {
		x.do(bin, "job run first")
		want["first"], want["second"], want["third"] = i+1, i+1, i+1
		x.expect(want)
		x.do(bin, "job run everywhere")
		want["everywhere"] += 2
		x.expect(want)
		x.pending(bin, 0, "everywhere")
	}
	x.unblock()
	want["waiter"] = 1
	x.pending(current, 0, "waiter", "first", "second", "third")
	x.expect(want)
}
