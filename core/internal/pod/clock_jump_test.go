package pod_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A jumpingClockStore is a store whose clock the test can set.
type jumpingClockStore struct {
	*memory.Store

	ahead *atomic.Int64
}

func (j *jumpingClockStore) at(t time.Time) time.Time { return t.Add(time.Duration(j.ahead.Load())) }

func (j *jumpingClockStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := j.Store.Apply(ctx, ops)
	a.Now = j.at(a.Now)
	return a, err
}

func (j *jumpingClockStore) OpenSession(ctx context.Context, s core.Session) (core.Session, error) {
	s, err := j.Store.OpenSession(ctx, s)
	s.Now = j.at(s.Now)
	return s, err
}

func (j *jumpingClockStore) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	s, err := j.Store.RenewSession(ctx, s)
	s.Now = j.at(s.Now)
	return s, err
}

// The store's clock jumps an hour ahead and is corrected 30 seconds later. Jobs must keep running
// on time, and no pod may take over another pod's active run.
func TestStoreClockJumpsForward(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var (
			ahead  atomic.Int64
			mu     sync.Mutex
			runs   = map[string][]time.Time{}
			warned int
			pods   sync.WaitGroup
		)
		store := memory.New()
		ctx, stop := context.WithCancel(t.Context())
		for _, name := range []string{"one", "two"} {
			s, err := core.New(&jumpingClockStore{store.Connect(), &ahead}, &core.Options{Name: name, OnEvent: func(ev core.Event) {
				if ev.Kind == core.EventClock && strings.Contains(ev.Err.Error(), "jumped forward by 1h0m0s") {
					mu.Lock()
					warned++
					mu.Unlock()
				}
			}})
			if err != nil {
				t.Fatal(err)
			}
			s.Handle("work", func(ctx context.Context, run core.Run) error {
				mu.Lock()
				runs[run.Job] = append(runs[run.Job], time.Now())
				mu.Unlock()
				if run.Job == "long" {
					select {
					case <-ctx.Done():
					case <-time.After(2 * time.Minute):
					}
				}
				return ctx.Err()
			})
			pods.Go(func() {
				if err := s.Run(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(3 * time.Second)
		client, err := core.New(store.Connect(), &core.Options{Name: "client"})
		if err != nil {
			t.Fatal(err)
		}
		if err := client.Put(ctx, core.Job{ID: "long", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun},
			core.Job{ID: "tick", Handler: "work", Schedule: core.Every(5 * time.Second)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(12 * time.Second)
		ahead.Store(int64(time.Hour))
		time.Sleep(30 * time.Second)
		ahead.Store(0)
		time.Sleep(32 * time.Second)
		mu.Lock()
		if n := len(runs["tick"]); n != 15 || len(runs["long"]) != 1 || warned != 2 {
			t.Errorf("%d runs, %d of the long job, %d warnings", n, len(runs["long"]), warned)
		}
		mu.Unlock()
		time.Sleep(time.Minute)
		stop()
		pods.Wait()
	})
}
