package lock

import (
	"context"
	"maps"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A caller joins a lock's queue with a compare-and-set. That can never succeed while the lock changes hands
// more often than once in each of the caller's round trips. Such a caller asks the others to back off, through
// the floor record, which rarely changes.

const (
	maxOvertakes = 8 // holders that one attempt sees before it asks for a backoff
	maxBackoff   = 5 * clock.Second
	maxBackoffs  = 100 // keeps the floor within the size of a record
)

// isActive reports whether a backoff with the given end is in effect. An end that is too far away means that
// the clock was set back.
func isActive(until, now clock.Micros) bool { return now < until && until <= now+2*maxBackoff }

// requestBackoff keeps the lock free for as long as the overtaken attempt took, which is several round trips.
func (a *acquisition) requestBackoff(ctx context.Context, took time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, storeio.CallTimeout)
	defer cancel()
	return a.update(ctx, floorKey, func(r *record) (*storetype.Op, error) {
		now := a.clock.StoreTime()
		maps.DeleteFunc(r.Backoffs, func(_ string, until clock.Micros) bool { return !isActive(until, now) })
		if r.Backoffs[a.key] != 0 || len(r.Backoffs) >= maxBackoffs {
			return storeio.NoWrite()
		}
		if r.IsAway(r.move) { // a new record must not count as having arrived
			r.Away = max(r.Away, r.move.IDOrZero())
		}
		r.Backoffs = lazymap.Set(r.Backoffs, a.key, now+min(clock.FromDuration(took), maxBackoff))
		return r.write(), nil
	})
}
