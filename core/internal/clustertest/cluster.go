// Package clustertest runs pods on a memory store in simulated time, for the tests of core and pod.
package clustertest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A Cluster is a set of pods that share a memory store in a synctest bubble. It records their runs
// and events.
type Cluster struct {
	T       *testing.T
	Store   *memory.Store
	Running sync.WaitGroup
	Pods    []*Pod

	// Aliases are further names under which StartWith registers the handler "work".
	Aliases []string

	Mu     sync.Mutex
	Runs   []Execution
	Events []core.Event
}

// An Execution is one recorded call of a handler.
type Execution struct {
	core.Run

	At time.Time
}

// New returns a cluster without pods. It must be called in a bubble.
func New(t *testing.T) *Cluster { return &Cluster{T: t, Store: memory.New()} }

// A Pod is one Scheduler of a cluster.
type Pod struct {
	*core.Scheduler

	Stop  context.CancelFunc
	Store *memory.Store
	Done  chan struct{}
	Err   error
}

// Kill permanently disconnects the pod from its store, as if its process had died.
func (p *Pod) Kill() { _ = p.Store.Close() }

// WaitForExit waits until Run has returned, and returns its error.
func (p *Pod) WaitForExit() error {
	<-p.Done
	return p.Err
}

// Start starts a pod that serves the handler "work". A nil work does nothing.
func (c *Cluster) Start(opts core.Options, work core.Handler) *Pod {
	c.T.Helper()
	store := c.Store.Connect()
	p := c.StartWith(store, opts, work)
	p.Store = store
	return p
}

// StartWith is like Start, but uses the given store.
func (c *Cluster) StartWith(store core.Store, opts core.Options, work core.Handler) *Pod {
	c.T.Helper()
	opts.OnEvent = c.Note
	s, err := core.New(store, &opts)
	c.Must(err)
	p := &Pod{Scheduler: s, Done: make(chan struct{})}
	handler := func(ctx context.Context, run core.Run) error {
		now := time.Now()
		if now.Before(run.Fire) {
			c.T.Errorf("%s started %v early", run, run.Fire.Sub(now))
		}
		c.Mu.Lock()
		c.Runs = append(c.Runs, Execution{run, now})
		c.Mu.Unlock()
		if work == nil {
			return nil
		}
		return work(ctx, run)
	}
	for _, name := range append([]string{"work"}, c.Aliases...) {
		s.Handle(name, handler)
	}
	ctx, stop := context.WithCancel(c.T.Context())
	p.Stop = stop
	c.Pods = append(c.Pods, p)
	c.Running.Go(func() {
		p.Err = s.Run(ctx)
		close(p.Done)
	})
	return p
}

// StopAll stops all pods and waits for them.
func (c *Cluster) StopAll() {
	for _, p := range c.Pods {
		p.Stop()
	}
	c.Running.Wait()
}

// Note records an event.
func (c *Cluster) Note(ev core.Event) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.Events = append(c.Events, ev)
}

// WithPods runs a test in simulated time, once n pods have started and know each other.
func WithPods(t *testing.T, n int, work core.Handler, test func(*testing.T, *Cluster)) {
	t.Helper()
	WithCluster(t, func(t *testing.T, c *Cluster) {
		for i := range n {
			c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, work)
		}
		time.Sleep(2 * time.Second)
		test(t, c)
	})
}

// Must ends the test if err is not nil.
func (c *Cluster) Must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// AdvanceTime advances the fake clock of a synctest bubble by d.
func AdvanceTime(d time.Duration) { <-time.After(d) }

// WithCluster runs a test in simulated time, with a cluster that has no pods yet.
func WithCluster(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := New(t)
		defer c.StopAll()
		test(t, c)
	})
}

// WithDistantPods is like WithPods, but the pods reach the store through a [Network] and run
// the tasks of EnqueueBacklog.
func WithDistantPods(t *testing.T, n, workers int, test func(*testing.T, *Cluster)) {
	t.Helper()
	WithCluster(t, func(t *testing.T, c *Cluster) {
		for i := range n {
			store := c.Store.Connect()
			opts := core.Options{Name: fmt.Sprint("pod-", i), Concurrency: workers, Queues: []string{core.DefaultQueue, "other"}}
			c.StartWith(Network(store, 2*time.Millisecond), opts, TakeLabelledTime).Store = store
		}
		time.Sleep(2 * time.Second)
		test(t, c)
	})
}

// ShutDown stops a pod and waits for it.
func (c *Cluster) ShutDown(p *Pod) {
	c.T.Helper()
	p.Stop()
	c.Must(p.WaitForExit())
}
