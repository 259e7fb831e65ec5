package storeio

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
)

// JobPages returns an iterator over the pages of a listing of jobs, with their definitions. The
// first page is small unless q.Limit is set, and later pages grow. If skipTasks is true, a page
// that ends with a task is followed by the first record after all tasks with the same prefix.
func JobPages(ctx context.Context, store Store, q storetype.ListQuery, skipTasks bool) iter.Seq2[[]storetype.Record, error] { //nolint:revive // the flag is part of the query
	size := cmp.Or(q.Limit, PageSize)
	list := func(ctx context.Context, q storetype.ListQuery) ([]storetype.Record, error) {
		if family, _, isTask := strings.Cut(q.After, keyspace.TaskMark); isTask && skipTasks {
			q.After = family + keyspace.AfterTaskMark
			size = PageSize
		}
		q.Spec = true
		q.Limit = size
		size = min(2*size, storetype.MaxBatch)
		return store.List(ctx, q)
	}
	return ListPages(ctx, list, q)
}
