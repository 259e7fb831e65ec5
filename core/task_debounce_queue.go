package core

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A debounceQueue lets a client send one debounced call for a task at a time. Of the calls that
// arrive meanwhile it sends only the newest, because that one would replace the others. Concurrent
// calls would instead fail each other's compare-and-set, and more so the more of them there are.
type debounceQueue struct {
	mu    sync.Mutex
	calls map[debounceKey][]*debouncedCall // oldest first; one call of each list is being sent
}

// A debounceKey identifies the calls that can stand for each other. They need the same access.
type debounceKey struct{ job, queue string }

// A debouncedCall is woken once: with the result of a newer call, or with nil when its turn comes.
type debouncedCall struct{ wake chan *Enqueued }

// do returns the result of send, or that of a newer call that has succeeded in its place.
func (q *debounceQueue) do(ctx context.Context, key debounceKey, send func() (Enqueued, error)) (Enqueued, error) {
	call := q.join(key)
	var served *Enqueued
	select {
	case served = <-call.wake:
	case <-ctx.Done():
		if q.withdraw(key, call) {
			return Enqueued{}, fmt.Errorf("enqueue %s: %w", key.job, ctx.Err())
		}
		served = <-call.wake
	}
	if served != nil {
		return *served, nil
	}

	var forOlderCalls *Enqueued
	defer func() { q.finish(key, call, forOlderCalls) }()
	result, err := send()
	if err == nil {
		forOlderCalls = &Enqueued{Trigger: result.Trigger, Replaced: true}
	}
	return result, err
}

func (q *debounceQueue) join(key debounceKey) *debouncedCall {
	q.mu.Lock()
	defer q.mu.Unlock()
	call := &debouncedCall{wake: make(chan *Enqueued, 1)}
	if len(q.calls[key]) == 0 {
		call.wake <- nil
	}
	q.calls = lazymap.Set(q.calls, key, append(q.calls[key], call))
	return call
}

// withdraw removes a waiting call. It returns false if the call has already been woken.
func (q *debounceQueue) withdraw(key debounceKey, call *debouncedCall) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(call.wake) > 0 {
		return false
	}
	q.calls[key] = slices.DeleteFunc(q.calls[key], func(other *debouncedCall) bool { return other == call })
	return true
}

// finish removes the call that was sent, and gives the turn to the newest call. If result is nil, the
// call has failed, and the older calls keep waiting.
func (q *debounceQueue) finish(key debounceKey, call *debouncedCall, result *Enqueued) {
	q.mu.Lock()
	defer q.mu.Unlock()
	calls := q.calls[key]
	i := slices.Index(calls, call)
	if result == nil {
		calls = slices.Delete(calls, i, i+1)
	} else {
		for _, older := range calls[:i] {
			older.wake <- result
		}
		calls = slices.Delete(calls, 0, i+1)
	}
	if len(calls) == 0 {
		delete(q.calls, key)
		return
	}
	q.calls[key] = calls
	calls[len(calls)-1].wake <- nil
}
