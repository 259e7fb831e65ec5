package backendtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
)

func closeCases() []Case {
	return []Case{
		{"closed", []string{
			"After Close, every method returns [ErrClosed]",
		}, callsAfterClose},
		{"close ends watches", []string{
			"After Close, every method returns [ErrClosed]",
		}, closeEndsWatch},
		{"close one of several", []string{
			"Close releases the resources that were acquired when the store was opened",
			"Closing a store does not end any session",
		}, closeOne},
	}
}

// callsAfterClose checks that every method returns ErrClosed after Close.
func callsAfterClose(e *env) error {
	s := e.open(e.store, "one")
	e.disconnect(e.store)
	after := append(calls(s),
		call{"watch", func(ctx context.Context, s core.Store) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			go func() {
				closesPromptly(ctx.Done())
				cancel() // ends a watch that ignores Close
			}()
			return s.Watch(ctx, func(core.Change) {})
		}},
		call{"close", func(_ context.Context, s core.Store) error { return s.Close() }},
	)
	for _, c := range after {
		if err := c.do(e.ctx, e.store); !errors.Is(err, core.ErrClosed) {
			return fmt.Errorf("%s after close: got %v, want %w", c.method, err, core.ErrClosed)
		}
	}
	return nil
}

// closeEndsWatch checks that Close makes a running Watch return ErrClosed.
func closeEndsWatch(e *env) error {
	f := e.watch(e.store, nil)
	defer f.cancel()
	e.wait(50 * time.Millisecond)
	e.disconnect(e.store)
	if !closesPromptly(f.done) {
		return fmt.Errorf("watch has not returned %v after close", returnTimeout)
	}
	if !errors.Is(f.err, core.ErrClosed) {
		return fmt.Errorf("watch on a closed store: got %v, want %w", f.err, core.ErrClosed)
	}
	return nil
}

// closeOne closes one of two connections. The other connection must keep working and see the
// records and sessions of both.
func closeOne(e *env) error {
	other := e.connect()
	r := e.mustApply(e.store, create(record("a")))
	s := e.open(e.store, "one")
	e.disconnect(e.store)
	r = e.mustApply(other, update(r, r))
	return cmp.Or(
		e.wantRecords(other, r),
		e.eventually(maxStaleness, func() error { return e.wantListed(other, s) }),
	)
}
