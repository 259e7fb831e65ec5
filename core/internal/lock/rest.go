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
// more often than once in each of the caller's round trips. Such a caller asks the others for a rest, in a
// record that rarely changes.

const (
	maxOvertakes = 8 // holders that one attempt sees before it asks for a rest
	maxRest      = 5 * clock.Second
	maxRests     = 100 // keeps the floor within the size of a record
)

// rests reports whether the lock with the given key must stay free.
func (r *record) rests(key string, now clock.Micros) bool { return isRest(r.floor.Rests[key], now) }

// isRest reports whether a rest lasts until the given time. A later end means that the clock was set back.
func isRest(until, now clock.Micros) bool { return now < until && until <= now+2*maxRest }

// requestRest keeps the lock free for as long as the overtaken attempt took, which is several round trips.
func (a *acquisition) requestRest(ctx context.Context, took time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, storeio.CallTimeout)
	defer cancel()
	return a.update(ctx, floorKey, func(r *record) (*storetype.Op, error) {
		now := a.clock.StoreTime()
		maps.DeleteFunc(r.Rests, func(_ string, until clock.Micros) bool { return !isRest(until, now) })
		if r.Rests[a.key] != 0 || len(r.Rests) >= maxRests {
			return storeio.NoWrite()
		}
		if r.IsAway(r.move) { // a new record must not count as having arrived
			r.Away = max(r.Away, r.move.IDOrZero())
		}
		r.Rests = lazymap.Set(r.Rests, a.key, now+min(clock.FromDuration(took), maxRest))
		return r.write(), nil
	})
}
