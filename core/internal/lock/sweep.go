package lock

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	// retention is how long the record of a free lock stays after its last acquisition. An attempt that
	// has found no record can therefore be sure of its token if it is much quicker than that.
	retention = 10 * time.Second

	// abandonedAfter is when a lock is deleted whose holder has neither a session nor a renewed lease.
	abandonedAfter = clock.Day

	sweepInterval = time.Hour
	sweepEvery    = storeio.PageSize / 4 // releases for which a process without a pod sweeps one page
)

// SweepDuty returns the duty that deletes the locks that are no longer used. Signal released for each
// notification about a lock.
func (m *Manager) SweepDuty(released <-chan struct{}) duty.Duty {
	sweep := func(ctx context.Context) time.Duration {
		next := duty.AfterInterval
		for after, more := "", true; more; more = after != "" {
			var recent bool
			var err error
			if after, recent, err = m.sweepPage(ctx, after); recent || err != nil {
				next = retention
			}
		}
		return next
	}
	anyPod := func(*fleet.Info) bool { return true }
	return duty.Duty{On: duty.OnePod(anyPod), Interval: sweepInterval, Wake: released, WakeDelay: retention + time.Second, Run: sweep}
}

// sweepAfterRelease takes the place of the duty, because a store may have no pod.
func (m *Manager) sweepAfterRelease(ctx context.Context) {
	m.mu.Lock()
	due := m.releases%sweepEvery == 0
	m.releases++
	after := m.sweptTo
	m.mu.Unlock()
	if !due {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	after, _, _ = m.sweepPage(ctx, after) // a later sweep finds what is left
	m.mu.Lock()
	m.sweptTo = after
	m.mu.Unlock()
}

// sweepPage deletes the unused locks on the page that follows a key. next is empty at the end. recent
// reports whether a free lock was too recent to be deleted.
func (m *Manager) sweepPage(ctx context.Context, after string) (next string, recent bool, err error) {
	page, err := storeio.ListFirst(ctx, m.client.Store, storetype.ListQuery{Prefix: keyspace.LockPrefix, After: cmp.Or(after, floorKey)}, storeio.PageSize)
	if err != nil || len(page) == 0 {
		return "", false, err
	}
	if len(page) == storeio.PageSize {
		next = page[len(page)-1].Key
	}

	now := m.clock.StoreTime()
	sessions := sync.OnceValues(func() ([]storetype.Session, error) { return m.client.Store.Sessions(ctx) })
	var deletions []storetype.Op
	var highest uint64
	for i := range page {
		lock, err := records.DecodeLock(page[i].State)
		switch {
		case err != nil: // a newer version has written the lock
		case (now - max(clock.Micros(lock.Token), lock.Freed)).Duration() < retention:
			recent = recent || lock.Claim == ""
		case lock.Claim == "" || isAbandoned(&lock, now, sessions):
			deletions = append(deletions, storetype.Op{Old: page[i], Delete: true})
			highest = max(highest, lock.Token)
		}
	}
	return next, recent, m.delete(ctx, deletions, highest)
}

// isAbandoned reports whether the holder of a lock is certainly gone.
func isAbandoned(lock *records.Lock, now clock.Micros, sessions func() ([]storetype.Session, error)) bool {
	if lock.Lease != 0 {
		return now-lock.Renewed > abandonedAfter
	}
	all, err := sessions()
	i := slices.IndexFunc(all, func(s storetype.Session) bool { return s.ID == step.ClaimOwner(lock.Claim) })
	if i >= 0 {
		return all[i].Ended
	}
	return err == nil && now-lock.Since > abandonedAfter
}

// delete raises the floor of the tokens, and then applies the deletions. It does nothing during a
// migration, in which a missing lock counts as being in the other store.
func (m *Manager) delete(ctx context.Context, deletions []storetype.Op, highestToken uint64) error {
	if len(deletions) == 0 {
		return nil
	}
	migrating := false
	err := m.update(ctx, floorKey, func(r *record) (*storetype.Op, error) {
		migrating = r.move.TwoFleets() || r.move.Outgoing() || !r.move.HasAllJobs()
		if migrating || r.Token >= highestToken {
			return storeio.NoWrite()
		}
		r.Lock = records.Lock{Token: highestToken, Turn: r.Turn}
		return r.write(), nil
	})
	if err != nil || migrating {
		return err
	}
	_, err = m.client.FailFast().Apply(ctx, deletions)
	return err
}
