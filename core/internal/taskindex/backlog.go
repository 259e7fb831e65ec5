package taskindex

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/storetype"
)

// Bounds of the sample of one long line.
const (
	sampleGrowth   = 4    // the factor by which a sample of stripes grows until it is large enough
	lineSample     = 256  // entries that show which lanes share a counted line
	estimateSample = 2048 // entries from which the size is estimated without a fast count
)

// A Backlog describes one lane of a group.
type Backlog struct {
	Head    Task
	Waiting int
	Oldest  clock.Micros // when the oldest waiting task became due; 0 if there is none

	Estimated bool // Waiting comes from a sample
	AtLeast   bool // that sample lacks the end of the line

	line lane.Line
}

// Blocked reports whether Head is an ordered task that lets no other task of the lane start.
func (b *Backlog) Blocked() bool {
	return b.Head.Ordered && slices.Contains([]State{Running, Retrying, Paused}, b.Head.State)
}

// backlogs holds the lanes of one line. There are several only if their hashes collide.
type backlogs []*Backlog

func (list backlogs) of(task *Task) *Backlog {
	for _, b := range list {
		if b.Head.Lane() == task.Lane() {
			return b
		}
	}
	return nil
}

// lineContents is what a search knows about a line.
type lineContents struct {
	lanes    backlogs
	measured bool // otherwise lanes comes from a sample of many lines
}

// backlogsOf counts entries of one line, each of which stands for the given number of tasks.
func (x *Index) backlogsOf(recs []storetype.Record, weight float64) (list backlogs) {
	for i := range recs {
		task := Describe(&recs[i], x.now)
		if task.State == 0 || task.Group == "" {
			continue
		}
		b := list.of(&task)
		if b == nil {
			b = &Backlog{Head: task, line: lineOf(&recs[i])}
			list = append(list, b)
		}
		if comparePlaces(&task, &b.Head) < 0 {
			b.Head = task
		}
		if task.State == Waiting {
			b.Waiting++
			b.Oldest = min(cmp.Or(b.Oldest, task.ReadyAt), task.ReadyAt)
		}
	}
	for _, b := range list {
		b.Waiting = int(math.Round(float64(b.Waiting) * weight))
	}
	return list
}

// measureLine returns the lanes of a line. It reads the head, and counts the due entries behind it.
func (x *Index) measureLine(ctx context.Context, line lane.Line) (backlogs, error) {
	head, whole, err := x.readHead(ctx, line)
	lanes := x.backlogsOf(head, 1)
	if err != nil || whole {
		return lanes, err
	}

	last := lane.TimeAt(clock.FromTime(head[len(head)-1].Due), x.now)
	for _, q := range line.Between(last, x.now+clock.Millisecond, x.now) {
		tail, err := x.measureTail(ctx, q, head)
		if err != nil {
			return nil, err
		}
		for _, part := range tail {
			b := lanes.of(&part.Head)
			if b == nil {
				lanes = append(lanes, part)
				continue
			}
			b.Waiting += part.Waiting
			b.Estimated = b.Estimated || part.Estimated
			b.AtLeast = b.AtLeast || part.AtLeast
		}
	}
	for _, b := range lanes {
		b.Estimated = b.Estimated || len(lanes) > 1
	}
	return lanes, nil
}

// readHead returns enough entries of a line to include its first task, and reports whether those are all.
// It can miss the first of more than maxHeadEntries tasks with one start time, because a survey must be cheap.
func (x *Index) readHead(ctx context.Context, line lane.Line) (head []storetype.Record, whole bool, err error) {
	queries := line.Queries(lane.Cursor{}, x.now)
	head, err = x.readRanges(ctx, queries, walkPage)
	if err != nil || len(head) < walkPage {
		return head, true, err
	}
	sortedByKey := head[0].Due.Equal(head[len(head)-1].Due)
	if sortedByKey && Describe(&head[0], x.now).Ordered {
		head, err = x.readRanges(ctx, queries, maxHeadEntries)
		return head, len(head) < maxHeadEntries, err
	}
	return head, false, nil
}

// measureTail divides the entries in a range of one line between their lanes. It omits those in head.
func (x *Index) measureTail(ctx context.Context, q storetype.DueQuery, head []storetype.Record) (backlogs, error) {
	size, counted, err := x.count(ctx, q)
	if err != nil || counted && size == 0 {
		return nil, err
	}
	behind := q
	for i := range head {
		if head[i].Due.Equal(q.From) {
			behind.AfterKey = head[i].Key
			size--
		}
	}
	if !counted {
		return x.estimateRange(ctx, behind)
	}

	recs, err := x.sample(ctx, q, lineSample)
	if errors.Is(err, errors.ErrUnsupported) {
		recs, _, err = x.sampleStripes(ctx, behind, lineSample)
	}
	if err != nil || len(recs) == 0 {
		return nil, err
	}
	return x.backlogsOf(recs, float64(max(size, 0))/float64(len(recs))), nil
}

// estimateRange is measureTail for a store without a fast count.
func (x *Index) estimateRange(ctx context.Context, q storetype.DueQuery) (backlogs, error) {
	recs, weight, err := x.sampleStripes(ctx, q, estimateSample)
	lanes := x.backlogsOf(recs, weight)
	for _, b := range lanes {
		b.Estimated = weight > 1
		b.AtLeast = len(recs) == estimateSample
	}
	return lanes, err
}

// sampleStripes returns up to limit entries of a range from as few stripes as give a useful sample.
// weight is the number of stripes for which each of those stands.
func (x *Index) sampleStripes(ctx context.Context, q storetype.DueQuery, limit int) (recs []storetype.Record, weight float64, err error) {
	for q.Stripes = range x.growingSamples() {
		recs, err = x.read(ctx, q, limit)
		if err != nil || len(recs) >= limit/(2*sampleGrowth) {
			break
		}
	}
	return recs, float64(len(x.stripes)) / float64(len(q.Stripes)), err
}

// growingSamples yields ever more stripes, from one to all.
func (x *Index) growingSamples() iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		for n := 1; n < len(x.stripes); n *= sampleGrowth {
			if !yield(x.stripes[:n]) {
				return
			}
		}
		yield(x.stripes)
	}
}
