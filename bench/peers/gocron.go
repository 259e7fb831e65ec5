package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/go-redsync/redsync/v4"
	redsyncpool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

// gocronPool is the size of each pod's Redis connection pool. It is large because all jobs request
// their locks at the same instant.
const gocronPool = 64

// heldTimeout is redsync's request timeout, as a fraction of the lock's expiry. The default of 5%
// is too short when all jobs lock at once. A request that times out can still acquire the lock, and
// then no pod runs the trigger.
const heldTimeout = 0.5

// heldPart is how long a lock is held, as a fraction of the interval.
const heldPart = 0.6

// gocronPeer returns gocron with a Redis locker. Each lock is held for part of the interval, so
// that a pod with a late timer cannot acquire it for the same trigger.
func gocronPeer() peer {
	return peer{
		name: "gocron", about: "gocron with a Redis lock per job, held for part of the interval", module: "github.com/go-co-op/gocron/v2", store: redis,
		settings: func(w *bench.Workload) []figure.Fact {
			return gocronSettings(fmt.Sprintf("redsync, one try, kept for %v, timeout factor %v", held(w.Every), heldTimeout))
		},
		notes: []string{gocronNote},
		run: func(ctx context.Context, p *bench.PeerPod, ready func()) error {
			return runGocron(ctx, p, ready, held(p.Workload.Every))
		},
	}
}

// gocronReleasedPeer returns gocron with locks that are released after each run, as in the README
// of gocron-redis-lock.
func gocronReleasedPeer() peer {
	return peer{
		name: "gocron-released", about: "gocron with a Redis lock per job, released after each run", module: "github.com/go-co-op/gocron/v2", store: redis,
		settings: func(*bench.Workload) []figure.Fact {
			return gocronSettings("redsync, one try, released after the run")
		},
		notes: []string{gocronNote},
		run:   func(ctx context.Context, p *bench.PeerPod, ready func()) error { return runGocron(ctx, p, ready, 0) },
	}
}

const gocronNote = "locks are per job, not per fire time, so a pod that fires after the lock is released runs the trigger again"

func gocronSettings(lock string) []figure.Fact {
	return facts("job", "DurationJob, WithStartAt on the fire time", "pool", strconv.Itoa(gocronPool), "concurrency", "not limited",
		"redsync", bench.ModuleVersion("github.com/go-redsync/redsync/v4"), "lock", lock)
}

func held(every time.Duration) time.Duration { return time.Duration(heldPart * float64(every)) }

func runGocron(ctx context.Context, p *bench.PeerPod, ready func(), hold time.Duration) error {
	client := goredis.NewClient(&goredis.Options{Addr: redisAddr(p), PoolSize: gocronPool})
	defer client.Close() //nolint:errcheck // no writes are pending
	s, err := gocron.NewScheduler(
		gocron.WithDistributedLocker(newLocker(client, hold)), gocron.WithLocation(time.UTC), gocron.WithStopTimeout(p.Workload.Drain()),
	)
	if err != nil {
		return fmt.Errorf("create a scheduler: %w", err)
	}
	for n := range p.Workload.Jobs {
		_, err := s.NewJob(
			gocron.DurationJob(p.Workload.Every),
			gocron.NewTask(func(ctx context.Context) { p.Handle(ctx, n, time.Time{}, 1) }),
			gocron.WithName(strconv.Itoa(n)),
			gocron.WithStartAt(gocron.WithStartDateTimePast(p.Next(n, p.Begin))),
		)
		if err != nil {
			return fmt.Errorf("add job %d: %w", n, err)
		}
	}
	s.Start()
	ready()
	<-ctx.Done()
	if err := s.Shutdown(); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}

// A locker implements [gocron.Locker] with redsync, the library that gocron's own Redis locker
// uses.
type locker struct {
	sync *redsync.Redsync
	hold time.Duration // how long to hold a lock; 0 releases it after the run
}

func newLocker(client goredis.UniversalClient, hold time.Duration) *locker {
	return &locker{sync: redsync.New(redsyncpool.NewPool(client)), hold: hold}
}

// Lock implements [gocron.Locker].
func (l *locker) Lock(ctx context.Context, key string) (gocron.Lock, error) {
	options := []redsync.Option{redsync.WithTries(1)}
	if l.hold > 0 {
		options = append(options, redsync.WithExpiry(l.hold), redsync.WithTimeoutFactor(heldTimeout))
	}
	m := l.sync.NewMutex(key, options...)
	if err := m.LockContext(ctx); err != nil {
		return nil, fmt.Errorf("lock %s: %w", key, err)
	}
	if l.hold > 0 {
		return kept{}, nil
	}
	return released{m}, nil
}

// kept is a lock that is held until it expires.
type kept struct{}

// Unlock implements [gocron.Lock].
func (kept) Unlock(context.Context) error { return nil }

// released is a lock that is released when the run ends.
type released struct{ mutex *redsync.Mutex }

// Unlock implements [gocron.Lock].
func (r released) Unlock(ctx context.Context) error {
	if _, err := r.mutex.UnlockContext(ctx); err != nil {
		return fmt.Errorf("unlock %s: %w", r.mutex.Name(), err)
	}
	return nil
}
