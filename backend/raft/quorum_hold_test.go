package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// An embeddedFleet is three members and a client on an in-memory network. Each runs a scheduler
// with a queue of its own.
type embeddedFleet struct {
	t        *testing.T
	log      *slog.Logger
	settings [4]Settings
	pods     [4]*core.Scheduler
	stop     [4]func() // drains the pod and closes its store
}

const clientPod = 3

func startEmbedded(t *testing.T, stay bool, work core.Handler) *embeddedFleet {
	t.Helper()
	f := &embeddedFleet{t: t, log: slog.New(slog.NewTextHandler(t.Output(), nil))}
	hosts, network := []string{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"}, testutil.NewPipeNetwork()
	for i := range f.settings {
		s := Settings{Hosts: hosts, Logger: f.log, network: network}
		if i != clientPod {
			s.Listen, s.Advertise, s.Stay, s.disk = hosts[i], hosts[i], stay, storage.NewMemory(fmt.Sprint("member", i))
		}
		f.settings[i] = s
	}
	f.start(work)
	return f
}

func (f *embeddedFleet) start(work core.Handler) {
	var members sync.WaitGroup
	for i := range clientPod {
		members.Go(func() { f.startPod(i, work) })
	}
	members.Wait()
	f.startPod(clientPod, work)
	sleep(f.t.Context(), 5*time.Second) // wait for all members to become voters
}

func (f *embeddedFleet) startPod(i int, work core.Handler) {
	open, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	store, err := New(open, f.settings[i])
	if err == nil {
		f.pods[i], err = core.New(store, &core.Options{Queues: []string{fmt.Sprint("q", i)}, Drain: time.Minute, Logger: f.log})
	}
	if err != nil {
		f.t.Error(err)
		return
	}
	f.pods[i].Handle("work", work)
	ctx, stop := context.WithCancel(f.t.Context())
	done := make(chan error, 1)
	go func() { done <- errors.Join(f.pods[i].Run(ctx), store.Close()) }()
	f.stop[i] = sync.OnceFunc(func() {
		stop()
		if err := <-done; err != nil {
			f.t.Errorf("pod %d: %v", i, err)
		}
	})
}

func (f *embeddedFleet) stopAll(gap time.Duration) {
	var pods sync.WaitGroup
	for _, stop := range f.stop {
		pods.Go(stop)
		sleep(f.t.Context(), gap)
	}
	pods.Wait()
	sleep(f.t.Context(), time.Minute) // let Raft's backoff timers expire
}

func (f *embeddedFleet) runOn(i int) {
	job := core.Job{ID: "work", Queue: fmt.Sprint("q", i), Schedule: core.At(time.Now().Add(time.Second))}
	if err := f.pods[i].Put(f.t.Context(), job); err != nil {
		f.t.Error(err)
	}
	sleep(f.t.Context(), 2*time.Second)
}

func slowWork(ctx context.Context, _ core.Run) error {
	sleep(ctx, 14*time.Second)
	return ctx.Err()
}

func TestStoppingAllMembersKeepsOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		stay bool
		busy int
		gap  time.Duration
	}{
		"stay, busy founder": {true, 0, 0},
		"stay, busy client":  {true, clientPod, 0},
		"stay, staggered":    {true, 2, 4 * time.Second},
		"leave, busy member": {false, 2, 0},
		"leave, busy client": {false, clientPod, 0},
		"leave, staggered":   {false, clientPod, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := startEmbedded(t, c.stay, slowWork)
				f.runOn(c.busy)
				f.stopAll(c.gap)
				f.start(func(context.Context, core.Run) error {
					t.Error("the job ran again")
					return nil
				})
				if job, err := f.pods[0].Job(t.Context(), "work"); err != nil || job.Counts.Succeeded != 1 {
					t.Errorf("counts after the restart: %+v, %v; want one success", job.Counts, err)
				}
				f.stopAll(0)
			})
		})
	}
}

// The first member stops without waiting. The second waits for the running job, and then stops
// although the other pods keep serving.
func TestOnlyAPivotalMemberWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, true, slowWork)
		f.runOn(2)
		start := time.Now()
		f.stop[0]()
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("stopping one of three members took %v", took)
		}
		f.stop[1]()
		f.stopAll(0)
	})
}

func TestIdlePodIsNamedWhenTheQuorumEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := startEmbedded(t, true, slowWork)
		defer f.stopAll(0)
		store, err := New(t.Context(), f.settings[clientPod])
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		sessions, err := store.Sessions(t.Context())
		pods := podWatch{start: time.Now().Add(-holdForSignal), heartbeats: map[string]heartbeat{}}
		if waiting, overdue := pods.dependents(sessions, 3); err != nil || len(waiting) != 0 || len(overdue) != len(f.pods) {
			t.Errorf("the member waits for %q and warns about %q (%v), want a warning about all pods", waiting, overdue, err)
		}
	})
}
