package taskindex

import (
	"context"
	"errors"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// Bounds of the walk through one region of lines. The rest of the region is a mixed range.
const (
	walkPage      = 256
	maxWalkPages  = 64
	maxWalkGroups = 1000
	headEntries   = 32 // entries at the head of a long line that show which lanes it holds
)

// walk counts the lanes of a region. It reads short lines whole, and counts long ones.
func (c *counter) walk(ctx context.Context, region lane.Region) error {
	line, knownGroups := region.First, len(c.groups)
	for page := 0; page < maxWalkPages && len(c.groups)-knownGroups < maxWalkGroups; page++ {
		recs, err := c.read(ctx, lane.Query(line.Start(), region.End.Start()), walkPage)
		if err != nil || len(recs) < walkPage {
			c.addWholeLines(recs)
			return err
		}

		line = lineOf(&recs[len(recs)-1])
		whole := slices.IndexFunc(recs, func(rec storetype.Record) bool { return lineOf(&rec) == line })
		c.addWholeLines(recs[:whole])
		if whole <= walkPage/4 { // otherwise the line may be short, and the next page starts with it
			if err := c.addLongLine(ctx, line); err != nil {
				return err
			}
			line++
		}
	}
	if region.First >= lane.FirstGroupLine {
		c.unwalked = append(c.unwalked, unwalkedGroups{region: region, from: line})
	}
	return c.addRange(ctx, mixedRange{query: lane.Query(line.Start(), region.End.Start())})
}

// addWholeLines counts all entries of some lines.
func (c *counter) addWholeLines(recs []storetype.Record) {
	for i := range recs {
		task := Describe(&recs[i], c.now)
		c.add(&task, 1)
		if group := c.noteGroupTask(&task, &recs[i]); group != nil && task.State == Waiting {
			group.due++
		}
	}
}

// addLongLine counts a line by ranges of time. The positions show which tasks are due, so those need
// no sample if the head of the line shows only one lane and one handler.
func (c *counter) addLongLine(ctx context.Context, line lane.Line) error {
	head, err := c.readRanges(ctx, line.Queries(lane.Cursor{}, c.now), headEntries)
	if err != nil {
		return err
	}
	tasks, err := c.describe(ctx, head)
	if err != nil || len(tasks) == 0 {
		return err
	}

	first := tasks[0]
	for i := range tasks {
		c.noteGroupTask(&tasks[i], &head[i])
	}
	whole := mixedRange{queue: first.Queue, lane: c.groups[first.Lane()]}
	uniform := !slices.ContainsFunc(tasks, func(t Task) bool { return t.Lane() != first.Lane() || t.Handler != first.Handler })
	if slices.ContainsFunc(tasks, func(t Task) bool { return t.Queue != first.Queue }) {
		whole.queue = ""
	}

	sampledFrom := clock.Micros(0)
	if uniform && c.counter != nil && !c.hidesOtherHandlers(&first) {
		sampledFrom = c.now + clock.Millisecond
		if err := c.addDueRanges(ctx, line, head, whole.lane); err != nil {
			return err
		}
	}
	for _, whole.query = range line.Between(sampledFrom, clock.MaxInstant, c.now) {
		if err := c.addRange(ctx, whole); err != nil {
			return err
		}
	}
	return nil
}

// hidesOtherHandlers reports whether the head of a group's lane has a handler that the pods of its
// queue lack. Such tasks collect at the head, so they say nothing about the tasks behind them.
func (c *counter) hidesOtherHandlers(head *Task) bool {
	servesQueue := func(p *fleet.Peer) bool { return slices.Contains(p.Status.Queues, head.Queue) }
	canRun := func(p *fleet.Peer) bool { return servesQueue(p) && p.Status.HasHandler(head.Handler) }
	return head.Group != "" && slices.ContainsFunc(c.pods, servesQueue) && !slices.ContainsFunc(c.pods, canRun)
}

var errCountEnded = errors.New("the store stopped responding to counts; try again")

// addDueRanges counts the entries of a line whose time has come as tasks like those at its head.
func (c *counter) addDueRanges(ctx context.Context, line lane.Line, head []storetype.Record, group *groupLane) error {
	first := Describe(&head[0], c.now)
	recentFrom, recentTo := fleet.FlowWindow(c.now)
	bounds := []clock.Micros{0, recentFrom, recentTo, c.now + clock.Millisecond}
	for i := range len(bounds) - 1 {
		size := 0
		for _, query := range line.Between(bounds[i], bounds[i+1], c.now) {
			n, counted, err := c.count(ctx, query)
			if err != nil {
				return err
			}
			if !counted {
				return errCountEnded
			}
			size += n - c.addBlockingTasks(head, query)
		}
		size = max(size, 0) // the head may have left since it was read

		task := first
		task.State = dueState(first.Group)
		task.ReadyAt = max(lane.TimeAt(clock.FromTime(head[0].Due), c.now), bounds[i])
		c.add(&task, float64(size))
		if group != nil {
			group.due += float64(size)
		}
	}
	return nil
}

// addBlockingTasks counts the ordered tasks that keep their positions in a range while they run or
// wait for a retry, and returns their number.
func (c *counter) addBlockingTasks(head []storetype.Record, query storetype.DueQuery) (n int) {
	for i := range head {
		inRange := !head[i].Due.Before(query.From) && head[i].Due.Before(query.To)
		if task := Describe(&head[i], c.now); inRange && !task.State.Due() {
			c.add(&task, 1)
			n++
		}
	}
	return n
}
