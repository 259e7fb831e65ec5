package migrate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// During a migration, each lock is in at most one of the two stores, and the pods of the other
// store ask for it. A handover has two steps. The store that has the lock marks it as away and
// increases its turn. The store with the lower turn then receives the lock and takes over that
// turn.

const (
	lockYield = clock.Second            // how long a held lock stays reserved for the other store
	lockStay  = 200 * clock.Millisecond // how long a lock stays for the pod that has asked for it
)

func isLockOrGroup(key string) bool {
	return strings.HasPrefix(key, keyspace.LockPrefix) || strings.HasPrefix(key, keyspace.GroupPrefix)
}

// handOverLocks passes locks to the target, and adds the held locks to the pending keys.
func (m *migrator) handOverLocks(ctx context.Context, keys []string) error {
	held, err := m.passLocks(ctx, m.from, m.to, keys)
	for key, pod := range held {
		m.retryLater(key, describeLock(key, pod))
	}
	return err
}

func describeLock(key, pod string) string {
	return fmt.Sprintf("lock %s on pod %s", strings.TrimPrefix(key, keyspace.LockPrefix), pod)
}

// passLocks passes the free locks among keys from one store to the other. It returns the other
// keys, each with the name of the pod that holds the lock.
func (m *migrator) passLocks(ctx context.Context, from, to *endpoint, keys []string) (held map[string]string, err error) {
	if len(keys) == 0 {
		return nil, nil //nolint:nilnil // an empty map
	}
	sessions := &m.sessions
	if from == m.to {
		sessions = &m.targetSessions
		if err := sessions.refresh(ctx, from); err != nil {
			return nil, err
		}
	}
	there, err := to.Get(ctx, storetype.GetQuery{Keys: keys})
	if err != nil {
		return nil, err
	}

	// Step one: mark the free locks as away.
	given := make([]records.Lock, len(keys))
	held = map[string]string{}
	err = from.updateKeys(ctx, keys, func(i int, rec *storetype.Record) (*storetype.Op, error) {
		lock, other, err := m.decodeLocks(rec, &there[i])
		delete(held, keys[i])
		now := from.now()
		given[i] = lock
		if err != nil {
			return nil, err
		}

		away := lock.IsAway(m.move)
		alreadyGiven := away && (!other.IsAway(m.move) || lock.Turn > other.Turn)
		switch {
		case alreadyGiven:
			return storeio.NoWrite()
		case !away && m.lockInUse(&lock, sessions, now):
			held[keys[i]] = lock.Pod
			if lock.Claim == "" || lock.Yield > now+lockYield/2 {
				return storeio.NoWrite()
			}
			lock.Yield = now + lockYield
			return &storetype.Op{New: storetype.Record{State: format.MarshalPlain(&lock)}}, nil
		}
		given[i] = records.Lock{
			Format: format.Version,
			Token:  max(lock.Token, other.Token),
			Away:   m.move.ID,
			Turn:   max(lock.Turn, other.Turn) + 1,
		}
		return &storetype.Op{New: storetype.Record{State: format.MarshalPlain(&given[i])}}, nil
	})
	if err != nil {
		return nil, err
	}

	// Step two: the store with the lower turn receives them.
	return held, to.updateRecords(ctx, there, func(i int, rec *storetype.Record) (*storetype.Op, error) {
		lock, _, err := m.decodeLocks(rec, &storetype.Record{})
		if err != nil || !lock.IsAway(m.move) {
			return nil, err
		}
		offered := given[i].Away != 0 && given[i].Turn > lock.Turn
		if !offered {
			return storeio.NoWrite()
		}
		lock = records.Lock{Format: format.Version, Token: max(lock.Token, given[i].Token), Turn: given[i].Turn}
		if !rec.Due.IsZero() {
			lock.Since = to.now()
		}
		return &storetype.Op{New: storetype.Record{State: format.MarshalPlain(&lock)}}, nil
	})
}

// lockInUse reports whether the lock has a live holder, or is about to be acquired.
func (m *migrator) lockInUse(lock *records.Lock, sessions *sessionWatch, now clock.Micros) bool {
	if lock.Claim == "" {
		return now < lock.Since+lockStay
	}
	if lock.Lease != 0 {
		return m.leaseMayLast(lock)
	}
	_, live := sessions.pod(step.ClaimOwner(lock.Claim))
	return live
}

// A leaseRenewal identifies one renewal of a lock's lease.
type leaseRenewal struct {
	claim   string
	renewed clock.Micros
}

// leaseMayLast reports whether the latest renewal of a lease was first seen less than twice its length ago.
// The margin covers stale reads, and the local clock cannot jump as the store's can.
func (m *migrator) leaseMayLast(lock *records.Lock) bool {
	now := m.from.clock.Now().Mono
	seen, _ := m.renewals.LoadOrStore(leaseRenewal{lock.Claim, lock.Renewed}, now)
	since, _ := seen.(time.Duration)
	return now-since < 2*lock.Lease.Duration()
}

// decodeLocks decodes the records of one lock in both stores.
func (m *migrator) decodeLocks(a, b *storetype.Record) (first, second records.Lock, err error) {
	if a.Version != 0 {
		first, err = records.DecodeLock(a.State)
	}
	if b.Version != 0 && err == nil {
		second, err = records.DecodeLock(b.State)
	}
	if err == nil && max(first.Away, second.Away) > m.move.ID {
		err = errSuperseded
	}
	return first, second, err
}
