package migrate

import (
	"context"
	"iter"
	"sync"
)

// inParallel calls work for each item, on n goroutines. It stops at the first error.
func inParallel[T any](ctx context.Context, n int, items iter.Seq2[T, error], work func(context.Context, T) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	queue := make(chan T)
	var workers sync.WaitGroup
	for range n {
		workers.Go(func() {
			for item := range queue {
				if err := work(ctx, item); err != nil {
					fail(err)
				}
			}
		})
	}
	for item, err := range items {
		if err != nil {
			fail(err)
		}
		if ctx.Err() != nil {
			break
		}
		queue <- item
	}
	close(queue)
	workers.Wait()
	return context.Cause(ctx)
}

// itemsOf adapts a slice to inParallel.
func itemsOf[T any](items []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}
