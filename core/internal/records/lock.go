package records

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/simswitch"
)

// Lock is the state stored in a lock's record.
type Lock struct {
	Format int          `json:"f"`
	Claim  string       `json:"id,omitempty"` // claim ID of the holder; empty if the lock is free
	Pod    string       `json:"pod,omitempty"`
	Token  uint64       `json:"t"`
	Since  clock.Micros `json:"at,omitempty"` // when the lock was acquired, or when it arrived from another store

	// The holder is alive as long as the session in its Claim, unless it has a Lease. It then has to
	// change Renewed within that time.
	SessionTTL clock.Micros `json:"ttl,omitempty"`
	Lease      clock.Micros `json:"lease,omitempty"`
	Renewed    clock.Micros `json:"renewed,omitempty"`

	// Queue has the IDs of the waiting callers, oldest first. It provides only fairness, so a writer may
	// drop it. Freed is when the lock became free while it had a queue.
	Queue []string     `json:"queue,omitempty"`
	Freed clock.Micros `json:"freed,omitempty"`

	// Backoffs is set only in the record of the token floor. It maps the key of a lock to a time before which
	// nobody acquires that lock, so that a slow caller can join its queue.
	Backoffs map[string]clock.Micros `json:"backoffs,omitempty"`

	// During a migration, the lock is in one of the two stores at a time (R33).
	Away  clock.Micros `json:"away,omitempty"`  // ID of the move that took the lock to the other store
	Turn  uint64       `json:"turn,omitempty"`  // increases with each handover
	Yield clock.Micros `json:"yield,omitempty"` // the other store wants the lock, so nobody acquires it before this time
}

// leaseFormat is the format of a lock with a lease, whose holder version 0.6.0 would take for dead.
const leaseFormat = 2

// SetFormat sets the lowest format that describes the lock.
func (lock *Lock) SetFormat() {
	lock.Format = format.Version
	if lock.Lease != 0 {
		lock.Format = leaseFormat
	}
}

// Free removes the holder.
func (lock *Lock) Free(now clock.Micros) {
	*lock = Lock{Token: lock.Token, Queue: lock.Queue, Away: lock.Away, Turn: lock.Turn, Yield: lock.Yield}
	if len(lock.Queue) > 0 {
		lock.Freed = now
	}
}

// LeaseMayLast reports whether the lock has a lease that may still be valid. It relies on the store's
// clock, so it is only for display.
func (lock *Lock) LeaseMayLast(now clock.Micros) bool {
	return lock.Lease != 0 && now < lock.Renewed+2*lock.Lease
}

const (
	maxLockQueue    = 1000         // keeps a lock within the size of a record
	reservation     = clock.Second // how long a free lock is kept for each waiter
	maxReservations = 3            // after this many, anyone may take a free lock
)

// Enqueue adds a waiter. It reports whether the queue has changed.
func (lock *Lock) Enqueue(id string) bool {
	if len(lock.Queue) >= maxLockQueue || slices.Contains(lock.Queue, id) {
		return false
	}
	lock.Queue = append(lock.Queue, id)
	return true
}

// Dequeue removes a waiter. It reports whether the queue has changed.
func (lock *Lock) Dequeue(id string) bool {
	i := slices.Index(lock.Queue, id)
	if i >= 0 {
		lock.Queue = slices.Delete(lock.Queue, i, i+1)
	}
	return i >= 0
}

// Position returns the number of waiters ahead of a caller, which need not be in the queue.
func (lock *Lock) Position(id string) int {
	if i := slices.Index(lock.Queue, id); i >= 0 {
		return i
	}
	return len(lock.Queue)
}

// IsAvailableTo reports whether a caller may take the free lock, because the reservations of the waiters
// ahead of it have expired.
func (lock *Lock) IsAvailableTo(id string, now clock.Micros) bool {
	wait := clock.Micros(min(lock.Position(id), maxReservations)) * reservation
	clockSetBack := now < lock.Freed-reservation
	return wait == 0 || now >= lock.Freed+wait || clockSetBack
}

// QueueAfter returns the queue that remains when a caller takes the lock. It omits the waiters whose
// reservations have expired. Such a waiter joins the queue again if it is still alive.
func (lock *Lock) QueueAfter(id string) []string {
	return lock.Queue[min(lock.Position(id)+1, len(lock.Queue)):]
}

// IsAway reports whether the lock may be held through another store.
func (lock *Lock) IsAway(move *meta.Move) bool {
	if simswitch.BreakLockMove {
		return false
	}
	if lock.Away > move.IDOrZero() { // the lock has left with a move that the caller has not seen
		return true
	}
	leftOrMissing := lock.Away != 0 || lock.Format == 0
	return move.TwoFleets() && leftOrMissing
}

// DecodeLock decodes the State of a lock's record.
func DecodeLock(state []byte) (Lock, error) {
	var lock Lock
	if err := json.Unmarshal(state, &lock); err != nil {
		return Lock{}, fmt.Errorf("decode lock: %w", err)
	}
	if lock.Format > leaseFormat {
		return Lock{}, fmt.Errorf("decode lock: %w", errs.ErrFormat)
	}
	return lock, nil
}
