// Package lock implements named locks as state transitions on records (R21).
package lock

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// A Manager acquires the locks of one Scheduler.
type Manager struct {
	// InRun is true while the Scheduler's Run is in progress. Lock and TryLock then use the pod's session.
	InRun atomic.Bool

	requests *request.Client
	client   *storeio.Client
	clock    *clock.Clock
	name     string        // the pod's name
	ttl      time.Duration // of the pod's session, and of a lease

	mu        sync.Mutex
	lines     map[string]*line       // by the key of the lock
	claims    map[string]bool        // the claims that a caller holds or is acquiring
	suspects  map[string]holderWatch // by the key of a lock whose holder is probably dead
	watchers  int
	stopWatch context.CancelFunc
	releases  int    // of leases
	sweptTo   string // key after which the next release continues to sweep
}

// NewManager returns the Manager of the named Scheduler.
func NewManager(requests *request.Client, name string, ttl time.Duration) *Manager {
	client := requests.Records()
	return &Manager{requests: requests, client: client, clock: client.Clock, name: name, ttl: ttl}
}

// A line holds the callers in this process that wait for one lock. Only the first of them uses the store.
type line struct {
	turn    chan struct{} // full while a caller is first
	changed chan struct{}
	callers int
}

// join adds a caller to the line of a lock, until it calls leave.
func (m *Manager) join(key string) (l *line, leave func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l = m.lines[key]
	if l == nil {
		l = &line{turn: make(chan struct{}, 1), changed: make(chan struct{}, 1)}
		m.lines = lazymap.Set(m.lines, key, l)
	}
	l.callers++
	return l, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if l.callers--; l.callers == 0 {
			delete(m.lines, key)
		}
	}
}

// Changed wakes the caller that waits for the lock with the given key.
func (m *Manager) Changed(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.lines[key]; l != nil {
		clock.Signal(l.changed)
	}
}

func (m *Manager) wakeAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.lines {
		clock.Signal(l.changed)
	}
}

// watch receives the store's notifications in place of a pod, until each caller has called its stop.
func (m *Manager) watch(ctx context.Context) (stop func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watchers++; m.watchers == 1 {
		watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
		m.stopWatch = cancel
		watching = storetype.OnWatchGap(storetype.WithTopics(watching, 0), m.wakeAll)
		go func() {
			// Without the watch, the callers still read the lock at intervals.
			_ = m.client.Store.Watch(watching, func(c storetype.Change) { m.Changed(c.Key) })
		}()
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.watchers--; m.watchers == 0 {
			m.stopWatch()
		}
	}
}

// suspectOf returns what earlier calls have seen of a holder that is probably dead. Without it, callers whose
// deadlines are shorter than the TTL would never get the lock.
func (m *Manager) suspectOf(key string) holderWatch {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.suspects[key]
}

func (m *Manager) updateSuspect(key string, holder holderWatch, found obstacle) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if found == silent {
		m.suspects = lazymap.Set(m.suspects, key, holder)
	} else {
		delete(m.suspects, key)
	}
}

func (m *Manager) track(claim string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.claims = lazymap.Set(m.claims, claim, true)
}

func (m *Manager) untrack(claim string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.claims, claim)
}

func (m *Manager) tracks(claim string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.claims[claim]
}

// floorKey is the record of the token floor, whose token is at least that of every deleted lock. It has
// the form of a lock, so that migrations and restores carry it. Every update reads it, so it also holds the
// backoffs.
const floorKey = keyspace.LockPrefix

// A record is a lock as an update has read it.
type record struct {
	records.Lock

	stored *storetype.Record
	move   *meta.Move
	floor  records.Lock // zero in the floor's own record
}

// write returns the operation that stores the lock.
func (r *record) write() *storetype.Op {
	r.SetFormat()
	return &storetype.Op{New: storetype.Record{State: format.MarshalPlain(&r.Lock)}}
}

// announce is like write, but also wakes the callers that wait for the lock.
func (r *record) announce() *storetype.Op {
	op := r.write()
	op.Announce = true
	return op
}

// update changes the record of a lock, which is zero if it does not exist.
func (m *Manager) update(ctx context.Context, key string, change func(*record) (*storetype.Op, error)) error {
	keys := slices.Compact([]string{floorKey, key})
	var floor records.Lock
	return m.client.Update(ctx, storeio.Update{
		Keys:   keys,
		Guard:  storeio.SharedByFleets,
		Server: func() string { return m.server(ctx) },
		Change: func(i int, stored *storetype.Record, move *meta.Move) (op *storetype.Op, err error) {
			r := &record{stored: stored, move: move, floor: floor}
			if stored.Version != 0 {
				if r.Lock, err = records.DecodeLock(stored.State); err != nil {
					return nil, err
				}
			}
			if keys[i] != key {
				floor = r.Lock
				return storeio.NoWrite()
			}
			return change(r)
		},
	})
}

// server returns the name of the store's current server, or "" if it is unknown.
func (m *Manager) server(ctx context.Context) string {
	if pod := m.requests.Pod.Load(); pod != nil {
		return pod.Status().Store.Server()
	}
	stamp, err := m.client.RecentOrPing(ctx)
	if err != nil {
		return "" // the read that follows reports the error
	}
	return stamp.Server
}
