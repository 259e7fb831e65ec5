package archive

import (
	"context"
	"iter"
	"sync"
)

// prefetch loads items concurrently, and returns the results in the order of the items. The first
// error ends the result.
//
// The function share returns the part of the prefetch window that an item occupies until its
// result is consumed. A share of 1/16 therefore allows 16 concurrent loads.
func prefetch[T, R any](ctx context.Context, items iter.Seq2[T, error], share func(T) float64, load func(context.Context, T) (R, error)) iter.Seq2[R, error] {
	type pending struct {
		share  float64
		done   chan struct{}
		result R
		err    error
	}
	return func(yield func(R, error) bool) {
		var loading sync.WaitGroup
		defer loading.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		var window []*pending
		used := 0.0
		yieldOldest := func() bool {
			oldest := window[0]
			window[0] = nil
			window = window[1:]
			used -= oldest.share
			<-oldest.done
			return yield(oldest.result, oldest.err) && oldest.err == nil
		}
		for item, err := range items {
			p := &pending{done: make(chan struct{}), err: err}
			window = append(window, p)
			if err != nil {
				close(p.done)
				break
			}
			p.share = share(item)
			used += p.share
			loading.Go(func() {
				defer close(p.done)
				p.result, p.err = load(ctx, item)
			})
			for used >= 1 && len(window) > 0 {
				if !yieldOldest() {
					return
				}
			}
		}
		for len(window) > 0 {
			if !yieldOldest() {
				return
			}
		}
	}
}

// atOnce returns a share function for [prefetch] that allows n concurrent loads.
func atOnce[T any](n int) func(T) float64 {
	return func(T) float64 { return 1 / float64(n) }
}

// each returns the items of a slice as the input of [prefetch].
func each[T any](items []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}
