// Package waitfor lets a test wait for something that happens in real time, such as a server that
// starts or a pod that takes over a job.
//
// Callers cannot choose a timeout, because a short timeout makes a test fail on a busy machine.
// The one [Limit] only turns a hang into a failure that names what the test was waiting for. To
// check how long something takes, use simulated time (package bubble) or report a figure (package
// timing).
package waitfor

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Limit is how long a test waits before it reports a hang. Use it also for a context or a network
// deadline that is not expected to expire.
const Limit = 2 * time.Minute

// The pause between two polls doubles from firstPause to longestPause, so that a short wait ends
// promptly and a long wait uses little CPU.
const (
	firstPause   = time.Millisecond
	longestPause = 50 * time.Millisecond
)

var errFalse = errors.New("the condition is still false")

// Condition polls until ok returns true. The description completes the phrase "waiting until ...".
// Like [testing.TB.Fatal], Condition must be called from the test's goroutine.
func Condition(t testing.TB, description string, ok func() bool) {
	t.Helper()
	Success(t, description, func() error {
		if !ok() {
			return errFalse
		}
		return nil
	})
}

// Success is like [Condition] but polls until try returns nil. A failure shows the last error.
func Success(t testing.TB, description string, try func() error) {
	t.Helper()
	// The test's own context is already cancelled in a cleanup function.
	if err := Poll(context.Background(), try); err != nil {
		t.Fatalf("waiting until %s: %v", description, err)
	}
}

// Value returns the next value from c, or the zero value if c is closed.
func Value[T any](t testing.TB, description string, c <-chan T) T {
	t.Helper()
	limit := time.NewTimer(Limit)
	defer limit.Stop()
	var v T
	select {
	case v = <-c:
	case <-limit.C:
		t.Fatalf("waiting until %s: timed out after %v", description, Limit)
	}
	return v
}

// Poll calls try until it returns nil, ctx ends or [Limit] has passed. In the last two cases, the
// error wraps the last error of try. Poll is for code that cannot fail a test directly.
func Poll(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, Limit, fmt.Errorf("timed out after %v", Limit))
	defer cancel()
	var err error
	for range ctxtime.Backoff(ctx, firstPause, longestPause) {
		if err = try(); err == nil {
			return nil
		}
	}
	return fmt.Errorf("%w: %w", context.Cause(ctx), err)
}
