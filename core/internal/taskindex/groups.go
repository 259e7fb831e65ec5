package taskindex

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/storetype"
)

// A groupLane is the lane of a concurrency group that the walk has visited.
type groupLane struct {
	head   Task
	headAt clock.Micros // the time for which the position of head stands
	due    float64      // tasks in the state Waiting
}

// An unwalkedGroups is the end of a region that the walk has not reached.
type unwalkedGroups struct {
	region lane.Region
	from   lane.Line
}

// noteGroupTask returns the lane of a task, or nil if the task has no group.
func (c *counter) noteGroupTask(task *Task, rec *storetype.Record) *groupLane {
	if task.Group == "" {
		return nil
	}
	at := lane.TimeAt(clock.FromTime(rec.Due), c.now)
	l := c.groups[task.Lane()]
	if l == nil {
		l = &groupLane{head: *task, headAt: at}
		c.groups[task.Lane()] = l
	}
	blocks := at == l.headAt && task.Ordered && !task.State.Due() // the index orders equal times by key
	if at < l.headAt || blocks {
		l.head = *task
		l.headAt = at
	}
	return l
}

// addRunnableInGroups counts the waiting tasks for which their group has a free slot.
func (c *counter) addRunnableInGroups(ctx context.Context) error {
	lanes := slices.DeleteFunc(slices.Collect(maps.Values(c.groups)), func(l *groupLane) bool {
		return l.due == 0 || l.head.Ordered && l.head.State != Waiting
	})
	slices.SortFunc(lanes, func(a, b *groupLane) int {
		return cmp.Or(cmp.Compare(b.head.Priority, a.head.Priority), cmp.Compare(a.headAt, b.headAt))
	})
	keys := make([]string, len(lanes))
	for i, l := range lanes {
		keys[i] = keyspace.GroupPrefix + l.head.Group
	}
	recs, err := c.client.FailFast().Get(ctx, storetype.GetQuery{Keys: keys})
	if err != nil {
		return err
	}

	offered := map[string]float64{} // slots that other lanes of the group have got
	for i, l := range lanes {
		override := c.overrides.OfGroup(l.head.Group, c.now)
		if override.Hold {
			c.of(l.head.Queue).GroupHeld = true
			continue
		}
		width := l.head.Width
		if !l.head.Ordered {
			width = override.WidthOf(width, 0)
		}
		runnable := min(l.due, float64(c.freeSlots(&recs[i], width))-offered[l.head.Group])
		if runnable > 0 {
			offered[l.head.Group] += runnable
			c.of(l.head.Queue).noteRunnable(runnable*c.lanesFor(l), min(l.head.ReadyAt, c.now))
		}
	}
	for _, counts := range c.queues {
		counts.Runnable = min(counts.Runnable, counts.ByState[Ready]+counts.ByState[Waiting])
	}
	return nil
}

func (c *counter) isLive(session string) bool {
	return slices.ContainsFunc(c.pods, func(p *fleet.Peer) bool { return p.ID == session })
}

// freeSlots returns how many more runs a group lets start. A request in its record means that the
// group has refused a run, whether because of its concurrency limit or its rate limit.
func (c *counter) freeSlots(rec *storetype.Record, width int) int {
	group, _ := semaphore.Decode(rec) // an unreadable group has no members
	for _, member := range group.Pods {
		if !c.isLive(member.Session) {
			continue
		}
		if len(member.Waits) > 0 {
			return 0
		}
		width -= len(member.Jobs)
	}
	return width
}

// lanesFor returns how many lanes a visited lane stands for. Lines are hashes, so the part of a
// region that the walk has visited is a random sample of its lanes.
func (c *counter) lanesFor(l *groupLane) float64 {
	id := l.head.Lane()
	for _, rest := range c.unwalked {
		if line := id.Line(); line >= rest.region.First && line < rest.from {
			return float64(rest.region.End-rest.region.First) / float64(rest.from-rest.region.First)
		}
	}
	return 1
}
