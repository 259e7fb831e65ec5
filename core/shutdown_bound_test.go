package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// shutdownFaults is a set of the faults that a shutdown must survive.
type shutdownFaults uint

const (
	stuckHandler shutdownFaults = 1 << iota
	stuckListener
	stuckLog
	deadStore
	allShutdownFaults = 1<<iota - 1
)

// A closeLimitStore records the time that Run leaves for Close.
type closeLimitStore struct {
	core.Store

	limit time.Duration
}

func (s *closeLimitStore) LimitClose(limit time.Duration) { s.limit = limit }

// A stuckLogHandler blocks each record until it is closed.
type stuckLogHandler chan struct{}

func (stuckLogHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h stuckLogHandler) WithAttrs([]slog.Attr) slog.Handler { return h }

func (h stuckLogHandler) WithGroup(string) slog.Handler { return h }

func (h stuckLogHandler) Handle(context.Context, slog.Record) error {
	<-h
	return nil
}

// unresponsive makes each store call hang until its context ends.
func unresponsive(while *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Requests, While: while, Before: func(call *faultstore.Call) {
		<-call.Ctx.Done()
		call.Err = call.Ctx.Err()
	}}
}

// TestShutdownHasOneBound stops a pod in the middle of a task, under each combination of faults.
func TestShutdownHasOneBound(t *testing.T) {
	t.Parallel()
	for faults := range shutdownFaults(allShutdownFaults + 1) {
		for _, drain := range []time.Duration{-1, 15 * time.Second} {
			t.Run(fmt.Sprintf("faults=%04b,drain=%v", faults, drain), func(t *testing.T) {
				t.Parallel()
				clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) { checkShutdown(c, faults, drain) })
			})
		}
	}
}

func checkShutdown(c *clustertest.Cluster, faults shutdownFaults, drain time.Duration) {
	t := c.T
	t.Helper()
	released := make(chan struct{})
	defer close(released)
	opts := core.Options{Drain: drain, SessionTTL: 2 * time.Minute, Logger: slog.New(slog.DiscardHandler)} // the TTL makes the store's timeouts long
	if faults&stuckListener != 0 {
		opts.OnEvent = func(core.Event) { <-released }
	}
	if faults&stuckLog != 0 {
		opts.Logger = slog.New(stuckLogHandler(released))
	}
	var dead atomic.Bool
	store := &closeLimitStore{Store: faultstore.Wrap(c.Store.Connect(), unresponsive(&dead))}
	s, err := core.New(store, &opts)
	c.Must(err)
	s.Handle("work", func(ctx context.Context, run core.Run) error {
		for ctx.Err() == nil {
			fmt.Fprintln(run.Output(), "working")
			clustertest.AdvanceTime(100 * time.Millisecond)
		}
		if faults&stuckHandler != 0 {
			<-released
		}
		return ctx.Err()
	})
	task := c.Enqueue(core.Task{Handler: "work"})

	const stopAfter = 5 * time.Second
	time.AfterFunc(stopAfter-time.Second, func() { dead.Store(faults&deadStore != 0) })
	ctx, cancel := context.WithTimeout(t.Context(), stopAfter)
	defer cancel()
	drained := time.Now().Add(stopAfter + max(drain, 0))
	err = s.Run(ctx)
	overhead := time.Since(drained)
	if !errors.Is(err, core.ErrDrained) || store.limit < time.Second || overhead+store.limit > 10*time.Second {
		t.Errorf("Run returned %v, %v after the drain, and left %v for Close", err, overhead, store.limit)
	}
	if errors.Is(err, core.ErrUncertain) != (faults&deadStore != 0) {
		t.Errorf("Run returned %v, which must match ErrUncertain only if the store is dead", err)
	}
	if faults&deadStore == 0 && overhead > 6*time.Second {
		t.Errorf("Run returned %v after the drain, although the store responds", overhead)
	}

	c.Start(core.Options{}, nil)
	if faults&deadStore != 0 {
		clustertest.AdvanceTime(opts.SessionTTL)
	}
	clustertest.AdvanceTime(10 * time.Second)
	c.WantRuns(task.Job, 1)
}

func TestShutdownIsBoundedBeforeTheStoreHasResponded(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		released := make(chan struct{})
		defer close(released)
		store := faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.Requests, Refuse: errors.New("connection refused")})
		s, err := core.New(store, &core.Options{Drain: -1, OnEvent: func(core.Event) { <-released }, Logger: slog.New(slog.DiscardHandler)})
		c.Must(err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if err := s.Run(ctx); err != nil || time.Since(began) > time.Minute+10*time.Second {
			t.Errorf("Run returned %v after %v", err, time.Since(began))
		}
	})
}
