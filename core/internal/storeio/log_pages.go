package storeio

import (
	"context"
	"iter"

	"github.com/belfry-io/belfry/core/storetype"
)

// A LogFunc reads one page of a history or of the incident log.
type LogFunc = ReadFunc[storetype.LogQuery, storetype.Entry]

// LogPages returns an iterator over the pages of a history or of the incident log, newest first. If
// log lowers the query's limit, a page can end within a tie, and the rest of that tie is skipped.
func LogPages(ctx context.Context, log LogFunc, q storetype.LogQuery) iter.Seq2[[]storetype.Entry, error] {
	return paginate(ctx, keepingTiesTogether(log), q, func(q *storetype.LogQuery, last *storetype.Entry) {
		q.Before = last.Time
		q.BeforeKey = last.Key
	})
}

// History returns all entries of a record's history, newest first. It needs a single read unless
// the history is very large.
func History(ctx context.Context, log LogFunc, key string) ([]storetype.Entry, error) {
	more := false
	read := func(ctx context.Context, q storetype.LogQuery) ([]storetype.Entry, error) {
		page, err := log(ctx, q)
		more = mayBeCut(page, q)
		return page, err
	}
	var all []storetype.Entry
	for page, err := range LogPages(ctx, read, storetype.LogQuery{Key: key, Limit: storetype.MaxSlots + 1}) {
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
		if !more {
			break
		}
	}
	return all, nil
}

// keepingTiesTogether wraps log so that a page does not end within a tie. A tie is a series of
// entries with the same time and key, which runs of one job leave when they end together. A query
// cannot continue within a tie, so the next page would skip the entries that did not fit. That still
// happens if one tie exceeds the largest page that the store returns.
func keepingTiesTogether(log LogFunc) LogFunc {
	return func(ctx context.Context, q storetype.LogQuery) ([]storetype.Entry, error) {
		for {
			page, err := log(ctx, q)
			if err != nil || !mayBeCut(page, q) {
				return page, err
			}
			if start := startOfLastTie(page); start > 0 {
				return page[:start], nil // the next page begins with the whole tie
			}
			if q.Limit >= storetype.MaxPage {
				return page, nil
			}
			q.Limit = storetype.MaxPage // the tie fills the page
		}
	}
}

// mayBeCut reports whether the store may have ended a page because of its length or its size. Stores
// cap a page at about twice BatchBytes.
func mayBeCut(page []storetype.Entry, q storetype.LogQuery) bool {
	size := 0
	for i := range page {
		size += len(page[i].Data)
	}
	return len(page) >= q.Limit || size >= BatchBytes
}

// startOfLastTie returns the index of the first entry that has the time and the key of the last one.
func startOfLastTie(page []storetype.Entry) int {
	start := len(page) - 1
	for start > 0 && page[start-1].Key == page[start].Key && page[start-1].Time.Equal(page[start].Time) {
		start--
	}
	return start
}
