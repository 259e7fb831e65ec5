package compat_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// startJoinOnRelease lets a pod of the release run one upstream job of a join twice, which must not
// start the join. It returns that pod and the executions.
func (x *scenario) startJoinOnRelease(released string) (*proctest.Pod, map[string]int) {
	x.t.Helper()
	x.check(x.scheduler().Put(x.t.Context(), x.joinJob()))
	old := startServing(x.t, released, x.s, "old", "--queues", "default,extracts")
	x.do(released, `job add orders --schedule manual --queue extracts --on-success report -- sh DIR/program
job add stock --schedule manual --queue extracts --on-success report -- sh DIR/program
job run orders
job run orders`)
	want := map[string]int{"orders": 2}
	x.expect(want)
	x.pending(released, 0, "orders")
	return old, want
}

// expectHalfJoin waits until the join has a success of one upstream job, and checks that it has not run.
func (x *scenario) expectHalfJoin(want map[string]int) {
	x.t.Helper()
	s := x.scheduler()
	waitfor.Condition(x.t, "the join has a success of the first job", func() bool {
		job, err := s.Job(x.t.Context(), "report")
		return err == nil && len(job.Join.Succeeded) == 1
	})
	x.expect(want)
}

// expectJoinedOnce waits for the join's run, and checks that it was the only one.
func (x *scenario) expectJoinedOnce(current string, want map[string]int) {
	x.t.Helper()
	want["report"] = 1
	x.expect(want)
	x.pending(current, 0, "report")
	job, err := x.scheduler().Job(x.t.Context(), "report")
	x.check(err)
	if job.Counts.Fires != 1 || len(job.Join.Succeeded) != 0 {
		x.t.Errorf("the join has %d runs and the successes %+v, want one run and no successes", job.Counts.Fires, job.Join.Succeeded)
	}
}

// testMixedJoin checks that a pod of the release keeps the successes that it cannot deliver to a
// join, and that a current pod turns them into one run.
func testMixedJoin(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	startServing(t, current, x.s, "new")
	old, want := x.startJoinOnRelease(released)

	stop(old)
	startServing(t, current, x.s, "upgraded", "--queues", "extracts")
	x.expectHalfJoin(want)

	x.do(released, "job run stock")
	want["stock"] = 1
	x.expectJoinedOnce(current, want)
}

// testDroppedJoin checks that a pod of version 0.2.0 reports the successes that it cannot deliver to
// a join, and that the join works once current pods run its upstream jobs.
func testDroppedJoin(t *testing.T, released, current string) {
	x := newScenario(t, redisStore(t))
	startServing(t, current, x.s, "new")
	old, want := x.startJoinOnRelease(released)
	waitfor.Condition(t, "the pod logs the dropped success", func() bool { return strings.Contains(old.Output(), "nothing follows") })
	stop(old)

	startServing(t, current, x.s, "upgraded", "--queues", "extracts")
	x.do(current, "job run orders")
	want["orders"]++
	x.expectHalfJoin(want)
	x.do(current, "job run stock")
	want["stock"] = 1
	x.expectJoinedOnce(current, want)
}

// TestRelease_JoinWithOlderPod checks a join whose upstream jobs all run on a pod of version 0.3.0,
// which keeps running. Each success waits until a current pod gets the next turn to deliver it.
func TestRelease_JoinWithOlderPod(t *testing.T) {
	t.Parallel()
	released := proctest.BuildReleased(t, proctest.ThirdRelease)
	current := proctest.BuildBelfry(t)
	x := newScenario(t, redisStore(t))
	startServing(t, current, x.s, "new")

	// This pod serves the queue of the upstream jobs, but lacks their handler.
	courier, err := core.New(x.open(), &core.Options{Name: "courier", Queues: []string{"extracts"}})
	x.check(err)
	courier.Handle("other", func(context.Context, core.Run) error { return nil })
	var running sync.WaitGroup
	running.Go(func() { _ = courier.Run(t.Context()) })
	t.Cleanup(running.Wait)

	_, want := x.startJoinOnRelease(released)
	x.expectHalfJoin(want)
	x.do(released, "job run stock")
	want["stock"] = 1
	x.expectJoinedOnce(current, want)
}
