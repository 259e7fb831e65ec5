package cli

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/core"
)

// A partitionedStore rejects a pod's writes and heartbeats while cut is set.
type partitionedStore struct {
	core.Store

	cut atomic.Bool
}

var errPartitioned = errors.New("no route to host")

func (p *partitionedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if p.cut.Load() {
		return core.Applied{}, errPartitioned
	}
	return p.Store.Apply(ctx, ops)
}

func (p *partitionedStore) OpenSession(ctx context.Context, s core.Session) (core.Session, error) {
	if p.cut.Load() {
		return core.Session{}, errPartitioned
	}
	return p.Store.OpenSession(ctx, s)
}

func (p *partitionedStore) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	if p.cut.Load() {
		return core.Session{}, errPartitioned
	}
	return p.Store.RenewSession(ctx, s)
}

// loseRun adds the job a and has its only run marked lost, because its pod is partitioned. That pod's
// handler returns result. Later runs succeed on a second pod. The returned function ends the partition.
func (f *virtualFleet) loseRun(result error) (reconnect func()) {
	f.t.Helper()
	store := &partitionedStore{Store: f.store.Connect()}
	first, err := core.New(store, &core.Options{Name: "first", OnEvent: func(core.Event) {}})
	if err != nil {
		f.t.Fatal(err)
	}
	var partitioned atomic.Bool
	first.Handle("work", func(context.Context, core.Run) error {
		if partitioned.Swap(true) {
			return nil
		}
		store.cut.Store(true)
		return result
	})
	done := make(chan error, 1)
	go func() { done <- first.Run(f.t.Context()) }()
	f.t.Cleanup(func() {
		store.cut.Store(false)
		if err := <-done; err != nil {
			f.t.Error(err)
		}
	})

	f.run(0, "job add a --handler work --at "+lostFireTime+" --keep 2")
	time.Sleep(10 * time.Second)
	_, stop := clitest.StartPod(f.t, f.store, "second", noWork)
	f.t.Cleanup(stop)
	time.Sleep(time.Minute)
	f.run(0, "runs --failed", "lost")
	return func() {
		store.cut.Store(false)
		time.Sleep(time.Minute)
	}
}

const lostFireTime = "2000-01-01T00:00:10Z"

// displaceHistory runs the job a until its history holds only new runs.
func (f *virtualFleet) displaceHistory() {
	f.t.Helper()
	for range 3 {
		f.run(0, "job run a")
		time.Sleep(5 * time.Second)
	}
}

func TestLateSuccessReplacesTheLostIncident(t *testing.T) {
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.loseRun(nil)()
		f.run(0, "runs --failed", "!lost")
		f.run(0, "runs", "succeeded", "!lost")
		f.displaceHistory()
		f.run(0, "runs a --failed", "!lost")
		f.run(0, "why a "+lostFireTime, "!lost")
	})
}

func TestLateFailureReplacesTheLostIncident(t *testing.T) {
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.loseRun(errors.New("disk full"))()
		f.run(0, "runs --failed", "disk full", "!lost")
		f.displaceHistory()
		f.run(0, "runs --failed", "disk full", "!lost")
	})
}

func TestLostRunWithoutAResultStaysListed(t *testing.T) {
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.loseRun(nil)
		f.displaceHistory()
		f.run(0, "runs --failed", "lost")
		f.run(0, "why a "+lostFireTime, "lost")

		// A new job with the same ID has counted no lost run.
		f.run(0, "job delete a")
		f.run(0, "runs --failed", "lost")
		f.run(0, "job add a --handler work --schedule manual --keep 2")
		f.displaceHistory()
		f.run(0, "runs --failed", "lost")
	})
}
