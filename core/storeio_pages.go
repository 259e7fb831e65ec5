package core

import (
	"context"
	"iter"
	"math"
	"time"
)

// A readFunc reads one page, as Store.List, Store.Log and Store.Due do. A caller can wrap such a
// method to add retries, to change the page size or to skip a range of keys.
type readFunc[Query, Item any] = func(context.Context, Query) ([]Item, error)

// listPages returns an iterator over the pages of a listing in key order.
func listPages(ctx context.Context, list readFunc[ListQuery, Record], q ListQuery) iter.Seq2[[]Record, error] {
	return paginate(ctx, list, q, func(q *ListQuery, last *Record) { q.After = last.Key })
}

// logPages returns an iterator over the pages of a history or of the incident log, newest first.
func logPages(ctx context.Context, log readFunc[LogQuery, Entry], q LogQuery) iter.Seq2[[]Entry, error] {
	return paginate(ctx, log, q, func(q *LogQuery, last *Entry) {
		q.Before = last.Time
		q.BeforeKey = last.Key
	})
}

// indexPages returns an iterator over the pages of a due-index query for all stripes. A zero q.From
// or q.To leaves that end of the range open.
func indexPages(ctx context.Context, store Store, stripes int, q DueQuery) iter.Seq2[[]Record, error] {
	q.Stripes = make([]int, stripes)
	for i := range q.Stripes {
		q.Stripes[i] = i
	}
	if q.From.IsZero() {
		q.From = time.Unix(0, 0).UTC()
	}
	if q.To.IsZero() {
		q.To = maxInstant.time()
	}
	return paginate(ctx, store.Due, q, func(q *DueQuery, last *Record) {
		q.From = last.Due
		q.AfterKey = last.Key
	})
}

// paginate yields pages until a read fails or returns nothing. A short page is not the end, because
// a store also limits the bytes of a page. The caller may modify the pages.
func paginate[Query, Item any](ctx context.Context, read readFunc[Query, Item], first Query, advance func(q *Query, last *Item)) iter.Seq2[[]Item, error] {
	return func(yield func([]Item, error) bool) {
		for q := first; ; {
			page, err := read(ctx, q)
			if err != nil {
				yield(nil, err)
				return
			}
			if len(page) == 0 {
				return
			}
			advance(&q, &page[len(page)-1])
			if !yield(page, nil) {
				return
			}
		}
	}
}

// listFirst returns the first n records that match q, or all of them if there are fewer.
func listFirst(ctx context.Context, store Store, q ListQuery, n int) ([]Record, error) {
	var all []Record
	q.Limit = min(n, MaxBatch)
	for page, err := range listPages(ctx, store.List, q) {
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if len(all) >= n {
			return all[:n], nil
		}
	}
	return all, nil
}

// listAll returns all records that match q.
func listAll(ctx context.Context, store Store, q ListQuery) ([]Record, error) {
	return listFirst(ctx, store, q, math.MaxInt)
}

func keysOf(recs []Record) []string {
	keys := make([]string, len(recs))
	for i := range recs {
		keys[i] = recs[i].Key
	}
	return keys
}

// listPage is the number of records that a listing reads per page.
const listPage = 200

// indexPages is like the function of the same name, for the client's store.
func (c *storeCalls) indexPages(ctx context.Context, q DueQuery) iter.Seq2[[]Record, error] {
	n, err := c.stripeCount(ctx)
	if err != nil {
		return func(yield func([]Record, error) bool) { yield(nil, err) }
	}
	return indexPages(ctx, c.store, n, q)
}

// countIndexed counts the entries that match q, up to limit.
func (c *storeCalls) countIndexed(ctx context.Context, q DueQuery, limit int) (int, error) {
	n := 0
	q.Limit = max(1, min(limit, MaxBatch))
	for page, err := range c.indexPages(ctx, q) {
		if err != nil {
			return 0, err
		}
		if n += len(page); n >= limit {
			return limit, nil
		}
	}
	return n, nil
}
