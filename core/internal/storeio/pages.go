package storeio

import (
	"context"
	"errors"
	"iter"
	"math"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A ReadFunc reads one page, as Store.List, Store.Log and Store.Due do. A caller can wrap such a
// method to add retries, to change the page size or to skip a range of keys.
type ReadFunc[Query, Item any] = func(context.Context, Query) ([]Item, error)

// ListPages returns an iterator over the pages of a listing in key order.
func ListPages(ctx context.Context, list ReadFunc[storetype.ListQuery, storetype.Record], q storetype.ListQuery) iter.Seq2[[]storetype.Record, error] {
	return paginate(ctx, list, q, func(q *storetype.ListQuery, last *storetype.Record) { q.After = last.Key })
}

// IndexPages returns an iterator over the pages of a due-index query for all stripes. A zero q.From
// or q.To leaves that end of the range open.
func IndexPages(ctx context.Context, store Store, stripes int, q storetype.DueQuery) iter.Seq2[[]storetype.Record, error] {
	q.Stripes = keyspace.AllStripes(stripes)
	if q.From.IsZero() {
		q.From = time.Unix(0, 0).UTC()
	}
	if q.To.IsZero() {
		q.To = clock.MaxInstant.Time()
	}
	return paginate(ctx, store.Due, q, afterEntry)
}

// afterEntry makes a due-index query continue after an entry.
func afterEntry(q *storetype.DueQuery, last *storetype.Record) {
	q.From = last.Due
	q.AfterKey = last.Key
}

// IndexFirst returns the first n entries that match q, or all of them if there are fewer. It requests
// no further entry. Unlike [IndexPages], it takes the stripes and both ends of the range from q.
func IndexFirst(ctx context.Context, store Store, q storetype.DueQuery, n int) ([]storetype.Record, error) {
	var all []storetype.Record
	readRest := func(ctx context.Context, q storetype.DueQuery) ([]storetype.Record, error) {
		if len(all) >= n {
			return nil, nil
		}
		q.Limit = min(n-len(all), storetype.MaxBatch)
		return store.Due(ctx, q)
	}
	for page, err := range paginate(ctx, readRest, q, afterEntry) {
		if err != nil {
			return all, err
		}
		all = append(all, page...)
	}
	return all, nil
}

// paginate yields pages until a read fails or returns nothing. A short page is not the end, because
// a store also limits the bytes of a page. The caller may modify the pages.
func paginate[Query, Item any](ctx context.Context, read ReadFunc[Query, Item], first Query, advance func(q *Query, last *Item)) iter.Seq2[[]Item, error] {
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

// ListFirst returns the first n records that match q, or all of them if there are fewer.
func ListFirst(ctx context.Context, store Store, q storetype.ListQuery, n int) ([]storetype.Record, error) {
	var all []storetype.Record
	q.Limit = min(n, storetype.MaxBatch)
	for page, err := range ListPages(ctx, store.List, q) {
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

// ListAll returns all records that match q.
func ListAll(ctx context.Context, store Store, q storetype.ListQuery) ([]storetype.Record, error) {
	return ListFirst(ctx, store, q, math.MaxInt)
}

// KeysOf returns the keys of the records.
func KeysOf(recs []storetype.Record) []string {
	keys := make([]string, len(recs))
	for i := range recs {
		keys[i] = recs[i].Key
	}
	return keys
}

// PageSize is the number of records that a listing reads per page.
const PageSize = 200

// IndexPages is like the function of the same name, for the client's store.
func (c *Client) IndexPages(ctx context.Context, q storetype.DueQuery) iter.Seq2[[]storetype.Record, error] {
	n, err := c.StripeCount(ctx)
	if err != nil {
		return func(yield func([]storetype.Record, error) bool) { yield(nil, err) }
	}
	return IndexPages(ctx, c.Store, n, q)
}

// CountIndexed counts the entries that match q, up to limit.
func (c *Client) CountIndexed(ctx context.Context, q storetype.DueQuery, limit int) (int, error) {
	n := 0
	q.Limit = max(1, min(limit, storetype.MaxBatch))
	for page, err := range c.IndexPages(ctx, q) {
		if err != nil {
			return 0, err
		}
		n += len(page)
		if n >= limit {
			return limit, nil
		}
	}
	return n, nil
}

// UntilAnswered wraps a read so that it is repeated at the given interval until it succeeds. The
// result fails only if its context ends or the store is closed.
func UntilAnswered[Query any](read ReadFunc[Query, storetype.Record], timeout, interval time.Duration) ReadFunc[Query, storetype.Record] {
	return func(ctx context.Context, q Query) ([]storetype.Record, error) {
		for range ctxtime.Backoff(ctx, interval, interval) {
			call, cancel := context.WithTimeout(ctx, timeout)
			recs, err := read(call, q)
			cancel()
			if err == nil || errors.Is(err, errs.ErrClosed) {
				return recs, err
			}
		}
		return nil, ctx.Err()
	}
}
