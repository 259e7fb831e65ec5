// Package ctxtime has the waits that end early with a context: a sleep and a backoff loop.
package ctxtime

import (
	"context"
	"iter"
	"time"
)

// Sleep waits until d has passed or ctx ends. It returns false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool { return SleepOrWake(ctx, d, nil) }

// SleepOrWake is like [Sleep], but also returns when it receives from wake.
func SleepOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	// Waiting for ctx itself would stop simulated time if ctx came from outside its synctest bubble.
	limited, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case <-limited.Done():
	case <-wake:
	}
	return ctx.Err() == nil
}

// Backoff returns an iterator over the attempts of a retry loop, numbered from 0. The first attempt
// is made at once, even if ctx has ended, and each later attempt waits for its [Delay]. The
// iteration ends with ctx.
func Backoff(ctx context.Context, first, limit time.Duration) iter.Seq[int] {
	return func(yield func(int) bool) {
		for attempt := 0; yield(attempt); attempt++ {
			if !Sleep(ctx, Delay(first, limit, attempt)) {
				return
			}
		}
	}
}

// Delay returns the delay after the given attempt, numbered from 0. It starts at first and doubles
// with each attempt, up to limit.
func Delay(first, limit time.Duration, attempt int) time.Duration {
	if first > limit>>attempt {
		return limit
	}
	return first << attempt
}
