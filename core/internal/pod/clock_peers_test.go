package pod_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A heartbeatLog records the time of each heartbeat.
type heartbeatLog struct {
	mu         sync.Mutex
	heartbeats map[string]loggedHeartbeat
}

type loggedHeartbeat struct {
	heartbeat uint64
	at        time.Time
}

// A clocklessStore is a store without a clock. If it has a heartbeatLog, it reports when each
// heartbeat arrived.
type clocklessStore struct {
	*memory.Store

	log *heartbeatLog
}

func (c *clocklessStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	a, err := c.Store.Apply(ctx, ops)
	a.Now = time.Time{}
	return a, err
}

func (c *clocklessStore) OpenSession(ctx context.Context, s core.Session) (core.Session, error) {
	s, err := c.Store.OpenSession(ctx, s)
	return c.logHeartbeat(s), err
}

func (c *clocklessStore) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	s, err := c.Store.RenewSession(ctx, s)
	return c.logHeartbeat(s), err
}

func (c *clocklessStore) logHeartbeat(s core.Session) core.Session {
	if c.log != nil {
		c.log.mu.Lock()
		c.log.heartbeats[s.ID] = loggedHeartbeat{s.Beat, time.Now()}
		c.log.mu.Unlock()
	}
	s.Now = time.Time{}
	return s
}

func (c *clocklessStore) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := c.Store.Sessions(ctx)
	if c.log == nil {
		return all, err
	}
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	for i := range all {
		if b := c.log.heartbeats[all[i].ID]; b.heartbeat == all[i].Beat {
			all[i].Heard = b.at
		}
	}
	return all, err
}

// A clockPod is a pod whose clock the test can set.
type clockPod struct {
	*core.Scheduler

	offset atomic.Int64
	stop   context.CancelFunc
	done   chan struct{}

	mu     sync.Mutex
	starts []time.Duration // start delays of the pod's runs, measured with the true clock
	named  map[string]bool // pods whose clocks this pod reported as wrong
}

// A clockCluster is a set of pods that share a store without a clock.
type clockCluster struct {
	t     *testing.T
	store *memory.Store
	log   *heartbeatLog
	pods  []*clockPod
}

func newClockCluster(t *testing.T, reported bool) *clockCluster { //nolint:revive // the flag selects the kind of store
	t.Helper()
	w := &clockCluster{t: t, store: memory.New()}
	if reported {
		w.log = &heartbeatLog{heartbeats: map[string]loggedHeartbeat{}}
	}
	return w
}

func (c *clockCluster) connect() core.Store { return &clocklessStore{c.store.Connect(), c.log} }

// start starts a pod whose clock has the given offset.
func (c *clockCluster) start(name string, off time.Duration, work core.Handler) *clockPod {
	c.t.Helper()
	p := &clockPod{done: make(chan struct{}), named: map[string]bool{}}
	p.offset.Store(int64(off))
	s, err := core.New(c.connect(), &core.Options{
		Name: name, Now: func() time.Time { return time.Now().Add(time.Duration(p.offset.Load())) }, OnEvent: p.note,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	p.Scheduler = s
	s.Handle("work", func(ctx context.Context, run core.Run) error {
		p.mu.Lock()
		p.starts = append(p.starts, time.Since(run.Fire))
		p.mu.Unlock()
		if work == nil {
			return nil
		}
		return work(ctx, run)
	})
	ctx, stop := context.WithCancel(c.t.Context())
	p.stop = stop
	go func() {
		defer close(p.done)
		if err := s.Run(ctx); err != nil {
			c.t.Errorf("%s: %v", name, err)
		}
	}()
	c.pods = append(c.pods, p)
	return p
}

func (p *clockPod) note(ev core.Event) {
	if ev.Kind == core.EventClock {
		of, _, _ := strings.Cut(strings.TrimPrefix(ev.Err.Error(), "the clock of pod "), " ")
		p.mu.Lock()
		p.named[of] = true
		p.mu.Unlock()
	}
}

// takeStartDelays returns and clears the start delays of the pod's runs.
func (p *clockPod) takeStartDelays() []time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	starts := p.starts
	p.starts = nil
	return starts
}

func (p *clockPod) names() map[string]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.named
}

func (c *clockCluster) end() {
	for _, p := range c.pods {
		p.stop()
		<-p.done
	}
}

func (c *clockCluster) client(off time.Duration) *core.Scheduler {
	c.t.Helper()
	s, err := core.New(c.connect(), &core.Options{Name: "client", Now: func() time.Time { return time.Now().Add(off) }})
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

// put stores jobs that fire every second, at different offsets within the second.
func (c *clockCluster) put() {
	c.t.Helper()
	jobs := []core.Job{
		{ID: "a", Handler: "work", Schedule: core.Every(time.Second).From(time.Unix(0, 0))},
		{ID: "b", Handler: "work", Schedule: core.Every(time.Second).From(time.Unix(0, 250e6))},
		{ID: "c", Handler: "work", Schedule: core.Every(time.Second).From(time.Unix(0, 500e6))},
		{ID: "d", Handler: "work", Schedule: core.Every(time.Second).From(time.Unix(0, 750e6))},
	}
	if err := c.client(0).Put(c.t.Context(), jobs...); err != nil {
		c.t.Fatal(err)
	}
}

// pod returns the named pod as a client sees it.
func (c *clockCluster) pod(name string) core.Pod {
	c.t.Helper()
	pods, err := c.client(0).Pods(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	i := slices.IndexFunc(pods, func(p core.Pod) bool { return p.Name == name })
	if i < 0 {
		c.t.Fatalf("there is no pod %s among %v", name, pods)
	}
	return pods[i]
}

// checkPunctual checks the minimum number of starts, and that each start is within limit of its
// fire time.
func checkPunctual(t *testing.T, starts []time.Duration, least int, limit time.Duration) {
	t.Helper()
	if len(starts) < least {
		t.Errorf("%d starts, not %d", len(starts), least)
	}
	for _, late := range starts {
		if late.Abs() > limit {
			t.Errorf("a run started %v after its fire time", late)
		}
	}
}

// clusterWithSkewedPod starts three pods with correct clocks and then a fourth pod with a skewed
// clock.
func clusterWithSkewedPod(t *testing.T, reported bool, off time.Duration) (*clockCluster, *clockPod) {
	t.Helper()
	w := newClockCluster(t, reported)
	w.put()
	for _, name := range []string{"one", "two", "three"} {
		w.start(name, 0, nil)
	}
	clustertest.AdvanceTime(5 * time.Second)
	fourth := w.start("four", off, nil)
	return w, fourth
}

// One of four pods starts with a wrong clock. It must claim nothing, the other pods must run its
// share on time, and the wrong clock must be reported.
func TestWrongClockClaimsNothing(t *testing.T) {
	for _, reported := range []bool{true, false} {
		for _, off := range []time.Duration{24 * time.Hour, -24 * time.Hour, 4 * time.Second, -4 * time.Second} {
			bubble.Test(t, func(t *testing.T) {
				w, wrong := clusterWithSkewedPod(t, reported, off)
				time.Sleep(3 * time.Second) // a new pod's share is delayed by one grace period
				var all []time.Duration
				for _, p := range w.pods {
					p.takeStartDelays()
				}
				time.Sleep(20 * time.Second)
				for _, p := range w.pods[:3] {
					all = append(all, p.takeStartDelays()...)
					if !p.names()["four"] || len(p.names()) != 1 {
						t.Errorf("pushed heartbeats %v, off %v: names %v", reported, off, p.names())
					}
				}
				checkPunctual(t, all, 79, 100*time.Millisecond)
				if n := len(wrong.takeStartDelays()); n != 0 || !wrong.names()["four"] {
					t.Errorf("pushed heartbeats %v, off %v: the wrong pod started %d runs and names %v", reported, off, n, wrong.names())
				}
				if p := w.pod("four"); !p.ClockOff || (p.Skew-off).Abs() > time.Second {
					t.Errorf("pushed heartbeats %v, off %v: the wrong pod is shown as %+v", reported, off, p)
				}
				if p := w.pod("one"); p.ClockOff || p.Skew.Abs() > 20*time.Millisecond {
					t.Errorf("pushed heartbeats %v, off %v: a right pod is shown as %+v", reported, off, p)
				}
				w.end()
			})
		}
	}
}

// The pods' clocks are skewed by less than the limit. No run may start earlier than the tolerance
// allows.
func TestSlightlySkewedClocksUseMedian(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newClockCluster(t, true)
		w.put()
		w.start("right", 0, nil)
		w.start("also right", 5*time.Millisecond, nil)
		w.start("late", -900*time.Millisecond, nil)
		time.Sleep(3 * time.Second)
		w.start("early", 900*time.Millisecond, nil)
		time.Sleep(3 * time.Second)
		for _, p := range w.pods {
			p.takeStartDelays()
		}
		time.Sleep(20 * time.Second)
		for _, p := range w.pods {
			checkPunctual(t, p.takeStartDelays(), 5, 30*time.Millisecond)
			if len(p.names()) > 0 {
				t.Errorf("a clock is called wrong: %v", p.names())
			}
		}
		w.end()
	})
}

// A pod joins with a clock skew below the limit. It must start claiming as soon as it has compared
// its clock with the others.
func TestClockNotComparedIsNotWrong(t *testing.T) {
	for _, reported := range []bool{true, false} {
		for _, off := range []time.Duration{1500 * time.Millisecond, -1500 * time.Millisecond} {
			bubble.Test(t, func(t *testing.T) {
				w, p := clusterWithSkewedPod(t, reported, off)
				time.Sleep(23 * time.Second)
				if n := len(p.takeStartDelays()); n < 4 {
					t.Errorf("pushed heartbeats %v, off %v: %d starts", reported, off, n)
				}
				w.end()
			})
		}
	}
}

// When two pods disagree about the time, there is no majority. The pod whose clock is ahead stops
// claiming.
func TestTwoClocks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newClockCluster(t, true)
		w.put()
		slow := w.start("slow", 0, nil)
		time.Sleep(2 * time.Second)
		fast := w.start("fast", time.Minute, nil)
		time.Sleep(10 * time.Second)
		if n := len(fast.takeStartDelays()); n != 0 {
			t.Errorf("the pod that is ahead started %d runs", n)
		}
		checkPunctual(t, slow.takeStartDelays()[10:], 35, 100*time.Millisecond)
		w.end()
	})
}

// A single pod uses its own clock, however wrong that clock is.
func TestSinglePodUsesOwnClock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const off = -time.Hour
		w := newClockCluster(t, true)
		p := w.start("lonely", off, nil)
		time.Sleep(2 * time.Second)
		w.put() // the client also uses the pod's clock
		time.Sleep(5 * time.Second)
		starts := p.takeStartDelays()
		for i := range starts {
			starts[i] += off
		}
		checkPunctual(t, starts, 15, 50*time.Millisecond)
		w.end()
	})
}

// A pod's clock is set wrong during a run and later corrected. The run must continue, and the pod
// must start no other run in between.
func TestClockJumps(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newClockCluster(t, true)
		for _, name := range []string{"one", "two"} {
			w.start(name, 0, nil)
		}
		time.Sleep(3 * time.Second)
		var began, ended atomic.Int64
		p := w.start("three", 0, func(ctx context.Context, run core.Run) error {
			if run.Job != "long" {
				return nil
			}
			began.Add(1)
			select {
			case <-ctx.Done():
				return errors.New("cancelled")
			case <-time.After(8 * time.Second):
				ended.Add(1)
				return nil
			}
		})
		time.Sleep(3 * time.Second)
		w.put()
		for try := 0; began.Load() == 0 && try < 100; try++ { // retry until the pod under test has a long run
			if err := w.client(0).Put(t.Context(), core.Job{ID: "long", Handler: "work", Schedule: core.Every(time.Hour)}); err != nil {
				t.Fatal(err)
			}
			if _, err := w.client(0).RunNow(t.Context(), "long"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		p.offset.Store(int64(-5 * time.Second))
		time.Sleep(100 * time.Millisecond)
		p.takeStartDelays()
		time.Sleep(12 * time.Second)
		if n := len(p.takeStartDelays()); n != 0 || began.Load() != 1 || ended.Load() != 1 {
			t.Errorf("while its clock was wrong the pod started %d runs; of %d under way %d ended well", n, began.Load(), ended.Load())
		}
		p.offset.Store(0)
		time.Sleep(2 * time.Second)
		p.takeStartDelays()
		time.Sleep(20 * time.Second)
		checkPunctual(t, p.takeStartDelays(), 5, 50*time.Millisecond)
		w.end()
	})
}

// A client with a wrong clock derives the time from the pods' clocks.
func TestClientUsesPodClocks(t *testing.T) {
	for _, reported := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			w := newClockCluster(t, reported)
			ask := func(off, want, tolerance time.Duration) {
				t.Helper()
				now, err := w.client(off).Now(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				if d := now.Sub(time.Now().Add(want)); d.Abs() > tolerance {
					t.Errorf("pushed heartbeats %v: a client that is %v off takes it to be %v off what it should", reported, off, d)
				}
			}
			ask(time.Hour, time.Hour, 0) // there are no pods
			for _, name := range []string{"one", "two", "three"} {
				w.start(name, 0, nil)
			}
			time.Sleep(2 * time.Second)
			for _, off := range []time.Duration{0, 24 * time.Hour, -24 * time.Hour, 5 * time.Second} {
				ask(off, 0, 1200*time.Millisecond)
			}
			ask(0, 0, 0)
			w.end()
			ask(time.Hour, time.Hour, 0)
		})
	}
}
