package clock

import (
	"context"
	"iter"
	"time"
)

// Sleep waits until d has passed or ctx ends.
func Sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// Signal wakes the goroutine that waits on c, unless a signal is already pending. It never blocks.
func Signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Backoff returns an iterator over the attempts of a retry loop, numbered from 0. The first attempt
// is made at once, even if ctx has ended. The delay before each later attempt starts at first and
// doubles up to limit. The iteration ends with ctx.
func Backoff(ctx context.Context, first, limit time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		delay := first
		for attempt := 0; yield(attempt); attempt++ {
			Sleep(ctx, delay)
			if ctx.Err() != nil {
				return
			}
			delay = min(2*delay, limit)
		}
	}
}
