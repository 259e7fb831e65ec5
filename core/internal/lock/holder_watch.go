package lock

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// maxStaleness is the age of the oldest commit that a read may miss.
const maxStaleness = time.Second

// A holderWatch decides whether the holder of a lock is dead. Like the expiry of a session, it waits for a
// whole TTL on the local clock, by the end of which the holder has cancelled its own context.
type holderWatch struct {
	claim string
	beat  uint64
	since time.Duration // when that heartbeat was first seen
}

// A heartbeat is the latest renewal of a holder's session or lease.
type heartbeat struct {
	beat uint64
	at   clock.Micros // by the store's clock, which is only a hint; 0 if unknown
	ttl  time.Duration
}

// check returns none if the lock's holder is dead, and otherwise held or silent.
func (w *holderWatch) check(ctx context.Context, m *Manager, lock *records.Lock) (obstacle, error) {
	asked := m.clock.Now().Mono
	if lock.Lease != 0 { // the compare-and-set proves that the record is current
		return w.observe(m, lock.Claim, heartbeat{uint64(lock.Renewed), lock.Renewed, lock.Lease.Duration()}, asked), nil
	}

	owner := step.ClaimOwner(lock.Claim)
	if pod := m.requests.Pod.Load(); pod != nil {
		if pod.Status().Liveness(owner) == step.Dead {
			return none, nil
		}
		return held, nil
	}

	// No pod may be left to end the holder's session.
	sessions, err := m.client.Store.Sessions(ctx)
	if err != nil {
		return none, err
	}
	last := heartbeat{at: lock.Since, ttl: cmp.Or(lock.SessionTTL.Duration(), m.ttl)}
	if i := slices.IndexFunc(sessions, func(s storetype.Session) bool { return s.ID == owner }); i >= 0 {
		if sessions[i].Ended {
			return none, nil
		}
		info, _ := fleet.DecodeInfo(sessions[i].Info) // the time is only a hint
		last = heartbeat{sessions[i].Beat, info.HeartbeatTime(), sessions[i].TTL}
	}
	last.ttl += maxStaleness
	return w.observe(m, lock.Claim, last, asked), nil
}

// observe records a heartbeat from a read that began at the monotonic time asked.
func (w *holderWatch) observe(m *Manager, claim string, last heartbeat, asked time.Duration) obstacle {
	now := m.clock.Now()
	if claim != w.claim || last.beat != w.beat {
		renewed := w.claim != ""
		*w = holderWatch{claim: claim, beat: last.beat, since: now.Mono}
		if renewed {
			return held
		}
	}
	switch {
	case asked-w.since >= last.ttl:
		return none
	case (now.Store - last.at).Duration() > last.ttl:
		return silent
	}
	return held
}
