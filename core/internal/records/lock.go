package records

import (
	"encoding/json"
	"fmt"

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

	// During a migration, the lock is in one of the two stores at a time (R33).
	Away  clock.Micros `json:"away,omitempty"`  // ID of the move that took the lock to the other store
	Turn  uint64       `json:"turn,omitempty"`  // increases with each handover
	Yield clock.Micros `json:"yield,omitempty"` // the other store wants the lock, so nobody acquires it before this time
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
	if lock.Format > format.Version {
		return Lock{}, fmt.Errorf("decode lock: %w", errs.ErrFormat)
	}
	return lock, nil
}
