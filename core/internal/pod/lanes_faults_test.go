package pod_test

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// dropNotifications drops change notifications silently while deaf is set, or always if it is nil.
func dropNotifications(deaf *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Notify, While: deaf, LoseRequest: true}
}

// reportGaps is like dropNotifications, but reports each loss to the pod.
func reportGaps(deaf *atomic.Bool) faultstore.Rule {
	rule := dropNotifications(deaf)
	rule.Before = func(call *faultstore.Call) { core.ReportWatchGap(call.Ctx) }
	return rule
}

// slowIndex delays a read of the due index for each entry that it returns.
func slowIndex(perEntry time.Duration) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Due, After: func(call *faultstore.Call) { ctxtime.Sleep(call.Ctx, time.Duration(len(call.Records))*perEntry) }}
}

func inStripeZero(key string) bool {
	return strings.HasPrefix(key, "job/") && core.StripeOf(key, core.DefaultStripes) == 0
}

func TestTasksRunBesideAnUnavailableShard(t *testing.T) {
	for _, task := range []core.Task{{}, {Group: "g", GroupLimit: 5}} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			var shardDown atomic.Bool
			store := connect(c, faultstore.Rule{Methods: faultstore.Get | faultstore.Due, While: &shardDown, Refuse: errUnreachable, If: func(call *faultstore.Call) bool {
				return slices.ContainsFunc(call.Keys, inStripeZero) || slices.Contains(call.Due.Stripes, 0)
			}})
			c.StartWith(store, core.Options{}, nil)
			time.Sleep(time.Second)
			shardDown.Store(true)
			for i := range 200 {
				task.ID = strconv.Itoa(i)
				c.EnqueueSeries(1, task)
				time.Sleep(10 * time.Millisecond)
			}
			during := len(c.Ran(""))
			shardDown.Store(false)
			time.Sleep(time.Second)
			if after := len(c.Ran("")); during < 190 || during == 200 || after != 200 {
				t.Errorf("group %q: of 200 tasks, %d ran during the outage and %d in all", task.Group, during, after)
			}
		})
	}
}

func TestBurstWithoutNotificationsRunsAtFullSpeed(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		store := connect(c, dropNotifications(nil))
		c.EnqueueSeries(1, core.Task{})
		c.StartWith(store, core.Options{}, nil)
		time.Sleep(100 * time.Millisecond)
		c.EnqueueSeries(2000, core.Task{})
		time.Sleep(time.Second)
		if n := len(c.Ran("")); n != 2001 {
			t.Errorf("%d of 2001 tasks ran", n)
		}
	})
}

func TestLostNotificationAmongManyGroups(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for i := range 60 {
			c.EnqueueSeries(30, core.Task{Group: strconv.Itoa(i), GroupRate: core.Rate{Starts: 1, Per: time.Hour}})
		}
		var deaf atomic.Bool
		store := connect(c, reportGaps(&deaf))
		c.StartWith(store, core.Options{}, nil)
		time.Sleep(10 * time.Second)
		deaf.Store(true)
		for _, group := range []string{"a", "b", "c"} {
			ids := c.EnqueueSeries(1, core.Task{Group: group})
			time.Sleep(500 * time.Millisecond)
			if len(c.Ran(ids[0])) != 1 {
				t.Errorf("the task of group %s has not run", group)
			}
		}
	})
}

// The backlog takes longer to read than the time limit of one read.
func TestTaskBehindAnotherLanesBacklogRuns(t *testing.T) {
	slow, fast := groupsInOneLine()
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		limited := c.EnqueueSeries(5000, core.Task{Group: slow, GroupRate: core.Rate{Starts: 2, Per: time.Hour}})
		c.StartWith(connect(c, slowIndex(3*time.Millisecond)), core.Options{Concurrency: 1}, nil)
		time.Sleep(5 * time.Second)
		before := len(c.Ran(""))
		hidden := c.EnqueueSeries(1, core.Task{Group: fast})
		time.Sleep(time.Second)
		other := c.EnqueueSeries(1, core.Task{})
		time.Sleep(40 * time.Second)
		runs := c.Ran("")[before:]
		if len(runs) != 2 || runs[0].Job != other[0] || runs[1].Job != hidden[0] {
			c.T.Errorf("behind %d tasks, the runs were %v, want %v and %v", len(limited), runs, other, hidden)
		}
	})
}

func TestUnservedTasksDoNotHideTheirGroup(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		task := core.Task{Group: "g"}
		const unserved = 4000
		c.EnqueueSeries(unserved, core.Task{Group: "g", Handler: "renamed"})
		time.Sleep(time.Second)
		ids := c.EnqueueSeries(3, task)
		var deaf atomic.Bool
		store, reads := countReads(connect(c, reportGaps(&deaf), slowIndex(20*time.Microsecond)))
		c.StartWith(store, core.Options{}, nil)
		time.Sleep(time.Second)
		c.ExpectStarts(ids...)

		time.Sleep(10 * time.Second)
		deaf.Store(true)
		ids = append(ids, c.EnqueueSeries(3, task)...)
		time.Sleep(time.Second)
		c.ExpectStarts(ids...)

		time.Sleep(5 * time.Second)
		reads.entries.Store(0)
		time.Sleep(15 * time.Second)
		if n := reads.entries.Load(); n >= unserved {
			t.Errorf("the pod has read %d entries again although nothing has changed", n)
		}
	})
}

// Only a scan of every entry finds a group that waits behind another group in the same line. The
// backlog of an unrelated queue must not delay it.
func TestGroupHiddenInASharedLineIsFound(t *testing.T) {
	slow, fast := groupsInOneLine()
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		c.EnqueueSeries(10_000, core.Task{Queue: "other"})
		c.EnqueueSeries(600, core.Task{Group: slow, GroupRate: core.Rate{Starts: 2, Per: time.Hour}})
		time.Sleep(time.Second)
		hidden := c.EnqueueSeries(3, core.Task{Group: fast})
		c.Start(core.Options{}, nil)
		time.Sleep(2 * time.Second)
		expectHiddenStarts(c, hidden)
	})
}

func TestBusyPodFindsAGroupHiddenInASharedLine(t *testing.T) {
	slow, fast := groupsInOneLine()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for i := range 60 {
			c.EnqueueSeries(40, core.Task{Queue: "other", Group: strconv.Itoa(i)})
		}
		c.EnqueueSlow(100, 200*time.Millisecond, core.Task{})
		c.EnqueueSeries(5000, core.Task{Group: slow, GroupRate: core.Rate{Starts: 2, Per: time.Hour}})
		time.Sleep(time.Second)
		hidden := c.EnqueueSeries(1, core.Task{Group: fast})
		c.StartWith(connect(c, slowIndex(20*time.Microsecond)), core.Options{Concurrency: 1, Drain: -1}, clustertest.TakesAsNamed)
		time.Sleep(6 * time.Second)
		if countStarts(c, hidden...) != 1 {
			t.Error("the hidden group has had no turn")
		}
	})
}

// The notification is lost when the scan of every entry has passed the line, but has not ended.
func TestGapDuringADeepScanRepeatsIt(t *testing.T) {
	slow, fast := groupsInOneLine()
	clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
		c.EnqueueSeries(600, core.Task{Group: slow, GroupRate: core.Rate{Starts: 2, Per: time.Hour}})
		c.EnqueueSeries(6000, core.Task{Queue: "other", Group: groupAfter(slow, "other")})
		var deaf atomic.Bool
		store := connect(c, reportGaps(&deaf), slowIndex(100*time.Microsecond))
		c.StartWith(store, core.Options{}, nil)
		time.Sleep(6 * time.Second)
		deaf.Store(true)
		hidden := c.EnqueueSeries(1, core.Task{Group: fast})
		time.Sleep(time.Minute)
		expectHiddenStarts(c, hidden)
	})
}

// expectHiddenStarts checks that the hidden tasks have started in order, beside two tasks of a rate-limited group.
func expectHiddenStarts(c *clustertest.Cluster, hidden []string) {
	c.T.Helper()
	runs := c.Ran("")
	sameJob := func(run clustertest.Execution, id string) bool { return run.Job == id }
	found := slices.DeleteFunc(slices.Clone(runs), func(run clustertest.Execution) bool { return !slices.Contains(hidden, run.Job) })
	if len(runs) != len(hidden)+2 || !slices.EqualFunc(found, hidden, sameJob) {
		c.T.Errorf("the runs were %v, want two of the limited group and %v", runs, hidden)
	}
}

// groupAfter returns a group of the queue whose line follows the line of a group in the default queue.
func groupAfter(group, queue string) string {
	line := (&lane.ID{Queue: core.DefaultQueue, Group: group}).Line()
	for i := 0; ; i++ {
		if id := (lane.ID{Queue: queue, Group: strconv.Itoa(i)}); id.Line() > line {
			return id.Group
		}
	}
}
