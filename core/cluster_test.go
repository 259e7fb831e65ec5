package core_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A cluster is a set of pods that share a memory store in a synctest bubble. It records their runs
// and events.
type cluster struct {
	t     *testing.T
	store *memory.Store
	wg    sync.WaitGroup
	pods  []*pod

	mu     sync.Mutex
	runs   []execution
	events []core.Event
}

// An execution is one recorded call of a handler.
type execution struct {
	core.Run

	at time.Time
}

func newCluster(t *testing.T) *cluster { return &cluster{t: t, store: memory.New()} }

// A pod is one Scheduler of a cluster.
type pod struct {
	*core.Scheduler

	stop  context.CancelFunc
	store *memory.Store
	done  chan struct{}
	err   error
}

// kill permanently disconnects the pod from its store, as if its process had died.
func (p *pod) kill() { _ = p.store.Close() }

// wait waits until Run has returned, and returns its error.
func (p *pod) wait() error {
	<-p.done
	return p.err
}

// start starts a pod that serves the handler "work". A nil work does nothing.
func (c *cluster) start(opts core.Options, work core.Handler) *pod {
	c.t.Helper()
	store := c.store.Connect()
	p := c.startWith(store, opts, work)
	p.store = store
	return p
}

// startWith is like start, but uses the given store.
func (c *cluster) startWith(store core.Store, opts core.Options, work core.Handler) *pod {
	c.t.Helper()
	opts.OnEvent = c.note
	p := &pod{done: make(chan struct{})}
	s, err := core.New(store, &opts)
	if err != nil {
		c.t.Fatal(err)
	}
	p.Scheduler = s
	s.Handle("work", func(ctx context.Context, run core.Run) error {
		now := time.Now()
		if now.Before(run.Fire) {
			c.t.Errorf("%s started %v early", run, run.Fire.Sub(now))
		}
		c.mu.Lock()
		c.runs = append(c.runs, execution{run, now})
		c.mu.Unlock()
		if work == nil {
			return nil
		}
		return work(ctx, run)
	})
	ctx, stop := context.WithCancel(c.t.Context())
	p.stop = stop
	c.pods = append(c.pods, p)
	c.wg.Go(func() {
		p.err = s.Run(ctx)
		close(p.done)
	})
	return p
}

// stopAll stops all pods and waits for them.
func (c *cluster) stopAll() {
	for _, p := range c.pods {
		p.stop()
	}
	c.wg.Wait()
}

func (c *cluster) note(ev core.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, ev)
}

// client returns a Scheduler on which Run is not called.
func (c *cluster) client() *core.Scheduler {
	c.t.Helper()
	s, err := core.New(c.store.Connect(), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

func (c *cluster) put(jobs ...core.Job) {
	c.t.Helper()
	if err := c.client().Put(c.t.Context(), jobs...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) job(id string) core.JobStatus {
	c.t.Helper()
	js, err := c.client().Job(c.t.Context(), id)
	if err != nil {
		c.t.Fatal(err)
	}
	if !js.Counts.Balanced() {
		c.t.Errorf("%s has unbalanced counts: %+v", id, js.Counts)
	}
	return js
}

// ran returns the executions of a job, or of all jobs if id is empty.
func (c *cluster) ran(id string) []execution {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []execution
	for _, r := range c.runs {
		if id == "" || r.Job == id {
			out = append(out, r)
		}
	}
	return out
}

// saw reports whether a pod emitted an event of the given kind that satisfies match. A nil match
// accepts any event.
func (c *cluster) saw(kind core.EventKind, match func(core.Event) bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.events, func(e core.Event) bool { return e.Kind == kind && (match == nil || match(e)) })
}

// count returns the number of emitted events of the given kind.
func (c *cluster) count(kind core.EventKind) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for i := range c.events {
		if c.events[i].Kind == kind {
			n++
		}
	}
	return n
}

// checkOnce fails the test if a trigger ran twice.
func (c *cluster) checkOnce() {
	c.t.Helper()
	seen := map[string]bool{}
	for _, r := range c.ran("") {
		if k := fmt.Sprint(r.Trigger, "/", r.Attempt); seen[k] {
			c.t.Errorf("%s ran twice", k)
		} else {
			seen[k] = true
		}
	}
}

// jobs returns n jobs that fire every second. If spread is true, their fire times are spread across
// the second.
func jobs(n int, spread bool) []core.Job {
	out := make([]core.Job, n)
	for i := range out {
		out[i] = core.Job{ID: fmt.Sprintf("job-%d", i), Handler: "work", Schedule: core.Every(time.Second)}
		if spread {
			out[i].Schedule = out[i].Schedule.From(time.UnixMilli(int64(i * 1000 / n)))
		}
	}
	return out
}

// withPods runs a test in simulated time, once n pods have started and know each other.
func withPods(t *testing.T, n int, work core.Handler, test func(*testing.T, *cluster)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		for i := range n {
			c.start(core.Options{Name: fmt.Sprint("pod-", i)}, work)
		}
		time.Sleep(2 * time.Second)
		test(t, c)
	})
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) runNow(id string) core.Trigger {
	c.t.Helper()
	trigger, err := c.client().RunNow(c.t.Context(), id)
	c.must(err)
	return trigger
}

// manual returns a job without a schedule that triggers the given jobs when it succeeds.
func manual(id string, downstream ...string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: core.Manual(), OnSuccess: downstream}
}
