package taskindex

import (
	"context"
	"errors"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A fastCounter is a store that implements core.DueCounter.
type fastCounter interface {
	CountDue(ctx context.Context, q storetype.DueQuery) (int, error)
}

// A sampler is a store that implements core.DueSampler.
type sampler interface {
	SampleDue(ctx context.Context, q storetype.DueQuery) ([]storetype.Record, error)
}

// An Index reads tasks from the due index.
type Index struct {
	client  *storeio.Client
	now     clock.Micros
	stripes []int
	counter fastCounter // nil if the store has no fast count
}

// Open returns an Index that judges the states of tasks as of now.
func Open(ctx context.Context, client *storeio.Client, now clock.Micros) (*Index, error) {
	n, err := client.StripeCount(ctx)
	if err != nil {
		return nil, err
	}
	x := &Index{client: client, now: now, stripes: keyspace.AllStripes(n)}
	x.counter, _ = storetype.As[fastCounter](client.Store)
	return x, nil
}

// between returns the query for the entries of an index queue in [from, to).
func between(queue string, from, to clock.Micros) storetype.DueQuery {
	return storetype.DueQuery{Queue: queue, From: max(from, 1).Time(), To: to.Time()}
}

// count returns the number of entries in a range. It returns false if the store has no fast count.
func (x *Index) count(ctx context.Context, q storetype.DueQuery) (int, bool, error) {
	if x.counter == nil {
		return 0, false, nil
	}
	q.Stripes = x.stripes
	n, err := x.counter.CountDue(ctx, q)
	if errors.Is(err, errors.ErrUnsupported) {
		x.counter = nil
		return 0, false, nil
	}
	return n, true, err
}

// sample returns the store's own sample of a range, or errors.ErrUnsupported.
func (x *Index) sample(ctx context.Context, q storetype.DueQuery, limit int) ([]storetype.Record, error) {
	store, ok := storetype.As[sampler](x.client.Store)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	q.Stripes, q.Limit = x.stripes, limit
	return store.SampleDue(ctx, q)
}

// read returns the first limit entries of a range, or all of them if there are fewer. It reads all
// stripes unless q names some.
func (x *Index) read(ctx context.Context, q storetype.DueQuery, limit int) ([]storetype.Record, error) {
	if q.Stripes == nil {
		q.Stripes = x.stripes
	}
	return storeio.IndexFirst(ctx, x.client.Store, q, limit)
}

// readRanges is like read for several ranges, one after another.
func (x *Index) readRanges(ctx context.Context, queries []storetype.DueQuery, limit int) (all []storetype.Record, err error) {
	for _, q := range queries {
		recs, err := x.read(ctx, q, limit-len(all))
		if err != nil {
			return nil, err
		}
		all = append(all, recs...)
	}
	return all, nil
}

// describe returns one Task for each record. The stored state of a failed task may not
// show its queue. Such a task gets the queue of the first one with its handler, so that the cost
// does not depend on the size of the payloads.
func (x *Index) describe(ctx context.Context, recs []storetype.Record) ([]Task, error) {
	tasks := make([]Task, len(recs))
	var keys []string
	position := map[string]int{} // in keys, by handler
	for i := range recs {
		tasks[i] = Describe(&recs[i], x.now)
		if _, known := position[tasks[i].Handler]; !known && tasks[i].State == Failed && tasks[i].Queue == "" {
			position[tasks[i].Handler] = len(keys)
			keys = append(keys, tasks[i].Key)
		}
	}
	examples, err := x.client.FailFast().Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
	if err != nil {
		return nil, err
	}
	queues := make([]string, len(examples))
	for i := range examples {
		queues[i] = (&jobdef.Job{Queue: jobdef.FactsOf(&examples[i]).Queue}).QueueName()
	}
	for i := range tasks {
		if tasks[i].State == Failed && tasks[i].Queue == "" {
			tasks[i].Queue = queues[position[tasks[i].Handler]]
		}
	}
	return tasks, nil
}
