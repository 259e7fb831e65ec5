package backendtest

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// caseTimeout is the time limit for one case. It only turns a hang into a failure.
const caseTimeout = 5 * time.Minute

// eventually retries fn until it returns nil. It gives up when an attempt that started after d has
// failed, and returns that attempt's error. An attempt that started earlier proves nothing, however
// late it returns, because the machine may have stalled in between.
func (e *env) eventually(d time.Duration, fn func() error) error {
	end := time.Now().Add(d)
	for {
		last := time.Now().After(end)
		err := catch(fn)
		if err == nil || last {
			return err
		}
		if !ctxtime.Sleep(e.ctx, 20*time.Millisecond) {
			return fmt.Errorf("%w; the case timed out: %w", err, e.ctx.Err())
		}
	}
}

// wait sleeps for d. It fails if the case times out first.
func (e *env) wait(d time.Duration) {
	if !ctxtime.Sleep(e.ctx, d) {
		failf("the case timed out: %w", e.ctx.Err())
	}
}

// returnTimeout is how long a method may take to return after its context is done or its store is
// closed. Time during which this process was stalled does not count.
const returnTimeout = 5 * time.Second

// closesPromptly reports whether done is closed within returnTimeout.
func closesPromptly(done <-chan struct{}) bool { return closesWithin(returnTimeout, done) }

// closesWithin reports whether done is closed within limit. It counts short sleeps instead of
// reading the clock, so a stall of any length uses up only one of them.
func closesWithin(limit time.Duration, done <-chan struct{}) bool {
	const sleep = 50 * time.Millisecond
	for range limit / sleep {
		select {
		case <-done:
			return true
		case <-time.After(sleep):
		}
	}
	return false
}

// returnsPromptly calls fn and reports whether it returned within returnTimeout.
func returnsPromptly(fn func()) bool { return returnsWithin(returnTimeout, fn) }

// returnsWithin calls fn and reports whether it returned within limit, as measured by closesWithin.
func returnsWithin(limit time.Duration, fn func()) bool {
	done, prompt := make(chan struct{}), make(chan bool, 1)
	go func() { prompt <- closesWithin(limit, done) }()
	func() {
		defer close(done) // also if a step fails
		fn()
	}()
	return <-prompt
}
