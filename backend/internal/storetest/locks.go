package storetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	lockTTL       = time.Second
	lockProcesses = 6
	lockCallers   = 3 // in each process
	lockNames     = 3
)

// LockTrial is one run of random lock operations under faults.
type LockTrial struct {
	Store    core.Store
	Seed     uint64
	Duration time.Duration

	// Disrupt, if set, damages the store itself. It is called halfway, while the callers continue.
	Disrupt func()
}

// Run lets pods and clients compete for a few locks. Their calls are delayed, lost and cut off, and the
// processes crash and restart. Run checks each acquisition against a [lockModel]. After the faults have
// ended, every lock must become available again.
func (trial LockTrial) Run(t *testing.T) {
	t.Helper()
	model := &lockModel{t: t, last: map[string]holder{}}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var processes sync.WaitGroup
	for i := range uint64(lockProcesses) {
		processes.Go(func() {
			random := rand.New(rand.NewPCG(trial.Seed, i)) //nolint:gosec // a seeded test
			for ctx.Err() == nil {
				p := lockProcess{model: model, network: newFlakyNetwork(random.Uint64()), isPod: i%2 == 0}
				p.live(ctx, trial.Store, random)
			}
		})
	}
	ctxtime.Sleep(ctx, trial.Duration/2)
	if trial.Disrupt != nil {
		trial.Disrupt()
	}
	ctxtime.Sleep(ctx, trial.Duration/2)
	for model.count() < 2*lockProcesses && !t.Failed() { // a stalled machine needs longer
		ctxtime.Sleep(ctx, lockTTL)
	}
	cancel()
	processes.Wait()

	trial.acquireAll(t, model)
	t.Logf("seed %d: %d acquisitions, of which %d followed a lost lock", trial.Seed, model.acquired, model.takeovers)
}

func (trial LockTrial) acquireAll(t *testing.T, model *lockModel) {
	t.Helper()
	s, err := core.New(trial.Store, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var callers sync.WaitGroup
	for i := range lockNames {
		callers.Go(func() {
			lock, err := s.Lock(ctx, lockName(i))
			if err == nil {
				model.acquire(lock.Context(), lockName(i), lock.Token())
				err = lock.Unlock(ctx)
			}
			if err != nil {
				t.Errorf("after the faults: %v", err)
			}
		})
	}
	callers.Wait()
}

func lockName(i int) string { return fmt.Sprint("lock-", i) }

// A lockModel is a resource that the locks protect. It demands mutual exclusion and increasing tokens.
type lockModel struct {
	t *testing.T

	mu        sync.Mutex
	last      map[string]holder
	acquired  int
	takeovers int
}

type holder struct {
	ctx   context.Context //nolint:containedctx // represents the hold's validity
	token uint64
}

func (m *lockModel) acquire(ctx context.Context, name string, token uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.last[name]
	switch {
	case ctx.Err() != nil: // the caller has stalled, and must not use the lock
		return
	case last.ctx == nil:
	case last.ctx.Err() == nil:
		m.t.Errorf("%s has two holders, with the tokens %d and %d", name, last.token, token)
	case token <= last.token:
		m.t.Errorf("%s has the token %d after the token %d", name, token, last.token)
	case errors.Is(context.Cause(last.ctx), core.ErrSessionLost):
		m.takeovers++
	}
	m.last[name] = holder{ctx, token}
	m.acquired++
}

func (m *lockModel) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.acquired
}

// A lockProcess is one life of a pod or a client.
type lockProcess struct {
	model   *lockModel
	network *flakyNetwork
	isPod   bool
}

// live competes for locks for a while, and then crashes or shuts down.
func (p *lockProcess) live(ctx context.Context, store core.Store, random *rand.Rand) {
	opts := &core.Options{SessionTTL: lockTTL, Logger: slog.New(slog.DiscardHandler)}
	s, err := core.New(p.network.connect(store), opts)
	if err != nil {
		p.model.t.Error(err)
		return
	}
	life, end := context.WithCancel(ctx)
	var running sync.WaitGroup
	if p.isPod {
		running.Go(func() { _ = s.Run(life) }) // it fails if the network is cut
	}
	for range lockCallers {
		own := rand.New(rand.NewPCG(random.Uint64(), 0)) //nolint:gosec // a seeded test
		running.Go(func() {
			for ctxtime.Sleep(life, upTo(own, 50*time.Millisecond)) {
				p.compete(life, s, own)
			}
		})
	}

	for range 1 + random.IntN(3) {
		ctxtime.Sleep(ctx, upTo(random, 3*lockTTL))
		p.network.cut.Store(true)
		ctxtime.Sleep(ctx, upTo(random, 2*lockTTL))
		p.network.cut.Store(false)
	}
	ctxtime.Sleep(ctx, upTo(random, lockTTL))
	p.network.cut.Store(ctx.Err() == nil && random.IntN(2) == 0) // a crash
	end()
	running.Wait()
	p.network.close()
}

// compete tries to acquire a lock, and holds it for a while.
func (p *lockProcess) compete(ctx context.Context, s *core.Scheduler, random *rand.Rand) {
	name := lockName(random.IntN(lockNames))
	use := func(held context.Context, token uint64) error {
		p.model.acquire(held, name, token)
		longest := 20 * time.Millisecond
		if random.IntN(8) == 0 {
			longest = 3 * lockTTL
		}
		ctxtime.Sleep(ctx, upTo(random, longest)) // a holder may ignore the loss of its lock
		return nil
	}

	// The errors do not matter, because the next acquisition shows whether a lock is free.
	acquire := s.Lock
	switch random.IntN(4) {
	case 0:
		_ = s.WithLock(ctx, name, use)
		return
	case 1:
		acquire = s.TryLock
	}
	limited, cancel := context.WithTimeout(ctx, upTo(random, 4*lockTTL))
	defer cancel()
	if lock, err := acquire(limited, name); err == nil {
		_ = use(lock.Context(), lock.Token())
		_ = lock.Unlock(limited)
	}
}

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}
