package taskindex

import (
	"context"
	"errors"

	"github.com/belfry-io/belfry/core/storetype"
)

// Bounds of the entries that one count reads from the mixed ranges.
const (
	wholeRange   = 500    // a range up to this size is always read whole
	sampleSize   = 16_384 // gives a margin of 1% of the range
	sampleBudget = 3 * sampleSize

	boundSize   = 5000 // the same two limits for a store without a fast count
	boundBudget = 4 * boundSize
)

// A mixedRange is a range of the index whose entries differ in their queue or state.
type mixedRange struct {
	query storetype.DueQuery
	queue string     // the queue of all its tasks; empty if they can have any
	size  int        // 0 if the store has no fast count
	lane  *groupLane // the group lane that it belongs to, if any
}

// addRange counts a small range at once, and leaves a large one to addSamples.
func (c *counter) addRange(ctx context.Context, r mixedRange) error {
	size, counted, err := c.count(ctx, r.query)
	if err != nil || counted && size == 0 {
		return err
	}
	if size <= wholeRange {
		recs, err := c.read(ctx, r.query, wholeRange+1)
		if err != nil {
			return err
		}
		if size = len(recs); size <= wholeRange || counted {
			_, err := c.addRecords(ctx, &r, recs, 1)
			return err
		}
		size = 0
	}
	r.size = size
	c.mixed = append(c.mixed, r)
	return nil
}

// addRecords counts entries of a range, each of which stands for the given number of tasks.
func (c *counter) addRecords(ctx context.Context, r *mixedRange, recs []storetype.Record, weight float64) ([]Task, error) {
	tasks, err := c.describe(ctx, recs)
	for i := range tasks {
		c.add(&tasks[i], weight)
		if r.lane != nil && tasks[i].State == Waiting && tasks[i].Lane() == r.lane.head.Lane() {
			r.lane.due += weight
		}
	}
	return tasks, err
}

// addSamples counts the large ranges, which share the budget in proportion to their sizes.
func (c *counter) addSamples(ctx context.Context) error {
	total := 0
	for i := range c.mixed {
		total += min(c.mixed[i].size, len(c.stripes)*sampleSize)
	}
	for i := range c.mixed {
		r := &c.mixed[i]
		var err error
		if r.size == 0 {
			err = c.addBound(ctx, r, max(wholeRange, min(boundBudget/len(c.mixed), boundSize)))
		} else {
			// Half of the budget is shared equally, so that a huge range does not blur the others.
			share := sampleBudget/2/len(c.mixed) + sampleBudget/2*min(r.size, total)/total
			err = c.addSample(ctx, r, max(wholeRange, min(share, sampleSize)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addBound counts the first entries of a range of unknown size.
func (c *counter) addBound(ctx context.Context, r *mixedRange, limit int) error {
	recs, err := c.read(ctx, r.query, limit+1)
	if err != nil {
		return err
	}
	if _, err := c.addRecords(ctx, r, recs[:min(len(recs), limit)], 1); err != nil || len(recs) <= limit {
		return err
	}
	for _, counts := range c.queuesIn(r) {
		counts.AtLeast = true
	}
	return nil
}

// addSample divides the exact size of a range between the queues and states in a sample. The sample
// consists of whole stripes, because a stripe holds the keys with one hash value, unless the
// store takes the sample itself.
func (c *counter) addSample(ctx context.Context, r *mixedRange, limit int) error {
	q := r.query
	q.Stripes = c.stripes[:max(1, min(len(c.stripes), len(c.stripes)*limit/r.size))]
	most := sampleSize + sampleSize/4 // the sizes of the stripes vary
	recs, err := []storetype.Record(nil), errors.ErrUnsupported
	if limit < r.size {
		recs, err = c.sample(ctx, r.query, limit)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		recs, err = c.read(ctx, q, most)
	}
	if err == nil && len(recs) == 0 { // the keys happen to be in other stripes
		recs, err = c.read(ctx, r.query, limit)
	}
	if err != nil || len(recs) == 0 {
		return err
	}
	if len(q.Stripes) == len(c.stripes) && len(recs) < most {
		_, err := c.addRecords(ctx, r, recs, 1)
		return err
	}

	size, n := float64(r.size), float64(len(recs))
	tasks, err := c.addRecords(ctx, r, recs, size/n)
	c.addVariance(tasks, size)

	const unseenEntries = 4.6 // a class that is expected to have this many entries has none in 1% of the samples
	unseen := unseenEntries * size / n
	if len(recs) == most { // the sample lacks the end of the range
		unseen = max(unseen, size-n*float64(len(c.stripes)))
	}
	for _, counts := range c.queuesIn(r) {
		counts.unseen += unseen
	}
	return err
}

// addVariance records the sampling error of each queue and state in a sample of a range.
func (c *counter) addVariance(sample []Task, size float64) {
	type class struct {
		queue string
		state State
	}
	entries := map[class]float64{}
	for i := range sample {
		if task := &sample[i]; task.State != 0 && task.Queue != "" {
			entries[class{task.Queue, task.State}]++
		}
	}
	n := float64(len(sample))
	for class, found := range entries {
		share := found / n
		c.of(class.queue).variance[class.state] += size * size * share * (1 - share) / n * max(0, 1-n/size)
	}
}

// queuesIn returns the counts of the queues whose tasks a range can hold.
func (c *counter) queuesIn(r *mixedRange) map[string]*Counts {
	if r.queue == "" {
		return c.queues
	}
	return map[string]*Counts{r.queue: c.of(r.queue)}
}
