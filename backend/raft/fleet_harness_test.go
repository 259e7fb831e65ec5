package raft

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// An embeddedFleet is some members and then one client, on an in-memory network. Each runs a
// scheduler with a queue of its own.
type embeddedFleet struct {
	t        *testing.T
	log      *slog.Logger
	warnings syncbuf.Buffer // of the stores
	drain    time.Duration
	expected []error // the errors that Run may return
	settings []Settings
	stores   []*Store
	pods     []*core.Scheduler
	stop     []func() // drains the pod and closes its store
}

func startEmbedded(t *testing.T, members []Settings, work core.Handler) *embeddedFleet {
	t.Helper()
	return startEmbeddedOn(t, testutil.NewPipeNetwork(), members, work)
}

func startEmbeddedOn(t *testing.T, network transport.Network, members []Settings, work core.Handler) *embeddedFleet {
	t.Helper()
	f := newEmbedded(t, network, members)
	f.start(work)
	return f
}

// newEmbedded completes the settings of the members.
func newEmbedded(t *testing.T, network transport.Network, members []Settings) *embeddedFleet {
	t.Helper()
	size := len(members) + 1
	f := &embeddedFleet{
		t: t, log: slog.New(slog.NewTextHandler(t.Output(), nil)), drain: time.Minute,
		stores: make([]*Store, size), pods: make([]*core.Scheduler, size), stop: make([]func(), size),
	}
	storeLog := slog.New(slog.NewMultiHandler(f.log.Handler(), slog.NewTextHandler(&f.warnings, &slog.HandlerOptions{Level: slog.LevelWarn})))
	var hosts []string
	for i := range members {
		hosts = append(hosts, fmt.Sprint("127.0.0.1:", 7001+i))
	}
	for i, s := range members {
		s.Hosts, s.Logger, s.network = hosts, storeLog, network
		s.Listen, s.Advertise, s.disk = hosts[i], hosts[i], storage.NewMemory(fmt.Sprint("member", i))
		f.settings = append(f.settings, s)
	}
	f.settings = append(f.settings, Settings{Hosts: hosts, Logger: storeLog, network: network})
	return f
}

func (f *embeddedFleet) start(work core.Handler) {
	client := len(f.pods) - 1
	var members sync.WaitGroup
	for i := range client {
		members.Go(func() { f.startPod(i, work) })
	}
	members.Wait()
	f.startPod(client, work)
	ctxtime.Sleep(f.t.Context(), 5*time.Second) // wait for all members to become voters
}

func (f *embeddedFleet) startPod(i int, work core.Handler) {
	open, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	store, err := New(open, f.settings[i])
	if err == nil {
		f.pods[i], err = core.New(store, &core.Options{Queues: []string{fmt.Sprint("q", i)}, Drain: f.drain, Logger: f.log})
	}
	if err != nil {
		f.t.Error(err)
		return
	}
	f.stores[i] = store
	f.pods[i].Handle("work", work)
	ctx, stop := context.WithCancel(f.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := f.pods[i].Run(ctx)
		if slices.ContainsFunc(f.expected, func(expected error) bool { return errors.Is(err, expected) }) {
			err = nil
		}
		if err := errors.Join(err, store.Close()); err != nil {
			f.t.Errorf("pod %d: %v", i, err)
		}
	}()
	f.stop[i] = func() {
		stop()
		<-done
	}
}

func (f *embeddedFleet) stopAll(gap time.Duration) {
	var pods sync.WaitGroup
	for _, stop := range f.stop {
		pods.Go(stop)
		ctxtime.Sleep(f.t.Context(), gap)
	}
	pods.Wait()
	ctxtime.Sleep(f.t.Context(), time.Minute) // let Raft's backoff timers expire
}
