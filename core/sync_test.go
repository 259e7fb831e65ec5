package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// declared returns one job for each word in ids.
func declared(ids string) []core.Job {
	var all []core.Job
	for id := range strings.FieldsSeq(ids) {
		all = append(all, core.Job{ID: id, Handler: "work", Schedule: core.Every(5 * time.Second)})
	}
	return all
}

// A hookedStore passes each call of Apply to a function, and counts the calls that Sync makes.
type hookedStore struct {
	core.Store

	apply              func(ops []core.Op, send func() (core.Applied, error)) (core.Applied, error)
	beforeList         func()
	scans, recordReads atomic.Int64
}

func (s *hookedStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	send := func() (core.Applied, error) { return s.Store.Apply(ctx, ops) }
	if s.apply == nil || len(ops) == 0 {
		return send()
	}
	return s.apply(ops, send)
}

func (s *hookedStore) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	if q.Prefix == "job/" && q.After == "" {
		if s.scans.Add(1) == 1 && s.beforeList != nil {
			s.beforeList()
		}
	}
	return s.Store.List(ctx, q)
}

func (s *hookedStore) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if len(q.Keys) == 1 && strings.HasPrefix(q.Keys[0], "sync/") {
		s.recordReads.Add(1)
	}
	return s.Store.Get(ctx, q)
}

func (c *cluster) syncer(store core.Store) *core.Scheduler {
	c.t.Helper()
	s, err := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
	c.must(err)
	return s
}

// passFakeTime advances the clock of a synctest bubble. It panics outside a bubble.
func passFakeTime(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// deploy starts a pod that calls Sync before Run.
func (c *cluster) deploy(ids string) (*pod, core.SyncResult) {
	c.t.Helper()
	p := &pod{done: make(chan struct{}), store: c.store.Connect()}
	p.Scheduler = c.syncer(p.store)
	p.Handle("work", func(_ context.Context, run core.Run) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.runs = append(c.runs, execution{run, time.Now()})
		return nil
	})
	result := c.sync(p.Scheduler, ids)
	ctx, stop := context.WithCancel(c.t.Context())
	p.stop = stop
	c.pods = append(c.pods, p)
	c.wg.Go(func() {
		p.err = p.Run(ctx)
		close(p.done)
	})
	passFakeTime(2 * time.Second)
	return p, result
}

func (c *cluster) sync(s *core.Scheduler, ids string) core.SyncResult {
	c.t.Helper()
	result, err := s.Sync(c.t.Context(), "app", declared(ids), nil)
	c.must(err)
	return result
}

func (c *cluster) shutDown(p *pod) {
	c.t.Helper()
	p.stop()
	c.must(p.wait())
}

// expectRunning checks that exactly the given jobs run in every ten seconds of a period.
func (c *cluster) expectRunning(ids string, period time.Duration) {
	c.t.Helper()
	passFakeTime(time.Second) // runs that were already claimed still start
	for range period / (10 * time.Second) {
		from := len(c.ran(""))
		passFakeTime(10 * time.Second)
		var got []string
		for _, r := range c.ran("")[from:] {
			got = append(got, r.Job)
		}
		slices.Sort(got)
		if got := strings.Join(slices.Compact(got), " "); got != ids {
			c.t.Fatalf("jobs %q ran, want %q", got, ids)
		}
	}
}

func (c *cluster) expectStored(ids string) {
	c.t.Helper()
	var got []string
	for job, err := range c.client().Jobs(c.t.Context(), core.JobQuery{}) {
		c.must(err)
		got = append(got, job.ID)
	}
	if got := strings.Join(got, " "); got != ids {
		c.t.Fatalf("jobs %q are stored, want %q", got, ids)
	}
}

func TestSyncRollingDeploy(t *testing.T) {
	withPods(t, 0, nil, func(t *testing.T, c *cluster) {
		old, _ := c.deploy("both old")
		c.expectRunning("both old", 10*time.Second)
		canary, result := c.deploy("both new")
		if !slices.Equal(result.Removed, []string{"old"}) || result.Jobs[0].Kind != core.PutSame || result.Jobs[1].Kind != core.PutCreated {
			t.Errorf("result of the new version: %+v", result)
		}
		c.shutDown(old)
		if _, result = c.deploy("both old"); !result.Superseded {
			t.Errorf("result of the restarted old pod: %+v", result)
		}
		c.expectRunning("both new", 3*time.Minute)

		c.shutDown(canary) // a restart of the only new pod is not a rollback
		c.expectRunning("both new", 40*time.Second)
		c.deploy("both new")
		c.expectRunning("both new", 2*time.Minute)
		c.checkOnce()
	})
}

func TestSyncRollback(t *testing.T) {
	withPods(t, 0, nil, func(_ *testing.T, c *cluster) {
		c.deploy("v1")
		c.deploy("v2")
		v3, _ := c.deploy("v3")
		v3.kill()
		time.Sleep(85 * time.Second)
		c.expectRunning("v2", 2*time.Minute)
		if n := len(c.ran("v1")); n > 1 {
			c.t.Errorf("the oldest version ran %d times", n)
		}
		c.deploy("v3") // the same version is deployed again
		c.expectRunning("v3", 2*time.Minute)
	})
}

func TestSyncRevert(t *testing.T) {
	t.Run("restart of the only pod", func(t *testing.T) {
		withPods(t, 0, nil, func(_ *testing.T, c *cluster) {
			for _, ids := range []string{"a", "b", "a", "b"} {
				p, _ := c.deploy(ids)
				c.expectRunning(ids, 10*time.Second)
				c.shutDown(p)
			}
		})
	})
	t.Run("reload", func(t *testing.T) {
		withPods(t, 0, nil, func(_ *testing.T, c *cluster) {
			first, _ := c.deploy("a")
			second, _ := c.deploy("a")
			c.sync(first.Scheduler, "b")
			c.sync(first.Scheduler, "c")
			c.sync(second.Scheduler, "b") // this pod lags behind
			c.expectRunning("c", 10*time.Second)
			c.sync(first.Scheduler, "a")
			c.expectRunning("a", 2*time.Minute)
		})
	})
	t.Run("newer pod has not called Run yet", func(t *testing.T) {
		withPods(t, 0, nil, func(t *testing.T, c *cluster) {
			old, _ := c.deploy("a")
			c.shutDown(old)
			c.sync(c.syncer(c.store.Connect()), "b")
			if !c.sync(c.syncer(c.store.Connect()), "a").Superseded {
				t.Error("the older declaration was applied")
			}
			time.Sleep(time.Minute)
			c.sync(c.syncer(c.store.Connect()), "a")
			c.expectStored("a")
		})
	})
}

// TestSyncOvertaken deploys a newer version while an older version is being applied.
func TestSyncOvertaken(t *testing.T) {
	for _, dies := range []bool{false, true} {
		t.Run(fmt.Sprint("before a late write, dies=", dies), func(t *testing.T) {
			withPods(t, 0, nil, func(t *testing.T, c *cluster) {
				conn := c.store.Connect()
				var once sync.Once
				slow := &hookedStore{Store: conn, apply: func(ops []core.Op, send func() (core.Applied, error)) (core.Applied, error) {
					if strings.HasPrefix(ops[0].Old.Key, "job/") {
						once.Do(func() { c.deploy("both new") })
						if dies {
							defer conn.Close()
						}
					}
					return send()
				}}
				result, err := c.syncer(slow).Sync(t.Context(), "app", declared("both old"), nil)
				if (err != nil) != dies || result.Superseded == dies {
					t.Errorf("Sync = %+v, %v", result, err)
				}
				c.expectStored("both new old")
				time.Sleep(map[bool]time.Duration{false: 31 * time.Second, true: 91 * time.Second}[dies])
				c.expectRunning("both new", time.Minute)
			})
		})
	}
	t.Run("before the scan", func(t *testing.T) {
		withPods(t, 0, nil, func(t *testing.T, c *cluster) {
			slow := &hookedStore{Store: c.store.Connect(), beforeList: func() { c.deploy("both new") }}
			if result := c.sync(c.syncer(slow), "both old"); !result.Superseded {
				t.Errorf("Sync = %+v", result)
			}
			c.expectRunning("both new", time.Minute)
		})
	})
}

func TestSyncConcurrent(t *testing.T) {
	withPods(t, 0, nil, func(t *testing.T, c *cluster) {
		var wg sync.WaitGroup
		for i := range 9 {
			p, _ := c.deploy("start")
			wg.Go(func() {
				time.Sleep(time.Duration(9-i) * 2 * time.Second) // all pods call Sync at the same time
				if _, err := p.Sync(t.Context(), "app", declared(fmt.Sprintf("a%d b%[1]d", i%3)), nil); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		time.Sleep(95 * time.Second)
		runs := c.ran("")
		c.expectRunning(fmt.Sprintf("a%s b%[1]s", runs[len(runs)-1].Job[1:]), 2*time.Minute)
		c.checkOnce()
	})
}

// TestSyncInterrupted kills a pod after each write of Sync. The next pod finishes the work.
func TestSyncInterrupted(t *testing.T) {
	for writes, finished := 1, false; !finished; writes++ {
		withPods(t, 0, nil, func(t *testing.T, c *cluster) {
			c.deploy("both old")
			conn, left := c.store.Connect(), writes
			dying := &hookedStore{Store: conn, apply: func(_ []core.Op, send func() (core.Applied, error)) (core.Applied, error) {
				if left--; left == 0 {
					defer conn.Close()
				}
				return send()
			}}
			_, err := c.syncer(dying).Sync(t.Context(), "app", declared("both new"), nil)
			finished = err == nil || t.Failed() || writes > 20
			c.deploy("both new")
			c.expectRunning("both new", 10*time.Second)
		})
	}
}

func TestSyncLostReplies(t *testing.T) {
	withPods(t, 1, nil, func(t *testing.T, c *cluster) {
		lose := false
		s := c.syncer(&hookedStore{Store: c.store.Connect(), apply: func(_ []core.Op, send func() (core.Applied, error)) (core.Applied, error) {
			a, err := send()
			if lose = !lose; lose {
				for i := range a.Results {
					a.Results[i] = core.Result{Err: core.ErrUncertain}
				}
			}
			return a, err
		}})
		for _, ids := range []string{"a b c", "c d", "a b c"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := s.Sync(ctx, "app", declared(ids), nil)
			cancel()
			c.must(err)
			c.expectRunning(ids, 10*time.Second)
		}
	})
}

// TestSyncRecordLost checks that running pods restore the order of their declarations if the store
// loses the set's record. The delays vary which pod notices the loss first.
func TestSyncRecordLost(t *testing.T) {
	for delay := time.Duration(0); delay < 30*time.Second; delay += 2 * time.Second {
		withPods(t, 0, nil, func(t *testing.T, c *cluster) {
			c.deploy("old")
			c.deploy("new")
			time.Sleep(2*time.Minute + delay)
			recs, err := c.store.List(t.Context(), core.ListQuery{Prefix: "sync/", Limit: 1})
			c.must(err)
			a, err := c.store.Apply(t.Context(), []core.Op{{Old: recs[0], Delete: true}})
			c.must(errors.Join(err, a.Results[0].Err))
			time.Sleep(40 * time.Second)
			c.deploy("old")
			c.expectRunning("new", 10*time.Second)
		})
	}
}

func TestSyncBadDeclarationRemovesNothing(t *testing.T) {
	withPods(t, 0, nil, func(t *testing.T, c *cluster) {
		p, _ := c.deploy("a")
		for name, jobs := range map[string][]core.Job{"empty": nil, "duplicate": declared("b c b"), "invalid": append(declared("b"), core.Job{ID: "c", Priority: 101})} {
			if _, err := p.Sync(t.Context(), "app", jobs, nil); !errors.Is(err, core.ErrInvalid) {
				t.Errorf("%s: %v", name, err)
			}
		}
		for _, name := range []string{"", strings.Repeat("n", 201)} {
			if _, err := p.Sync(t.Context(), name, declared("b"), nil); !errors.Is(err, core.ErrInvalid) {
				t.Errorf("name of %d bytes: %v", len(name), err)
			}
		}
		c.expectRunning("a", time.Minute)

		jobs := declared("b c")
		jobs[1].DaysOff = []string{"missing"}
		if result, err := p.Sync(t.Context(), "app", jobs, nil); !errors.Is(err, core.ErrInvalid) || result.Jobs[1].Kind != core.PutRefused {
			t.Errorf("Sync with a missing calendar = %+v, %v", result, err)
		}
		c.expectRunning("a b", time.Minute)

		_, err := p.Sync(t.Context(), "app", nil, &core.SyncOptions{AllowEmpty: true})
		c.must(err)
		c.expectRunning("", 10*time.Second)
	})
}

func TestSyncOwnership(t *testing.T) {
	withPods(t, 0, nil, func(t *testing.T, c *cluster) {
		c.put(declared("manual")...)
		p, _ := c.deploy("a kept moved")
		var log strings.Builder
		other, err := core.New(c.store.Connect(), &core.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		c.must(err)
		_, err = other.Sync(t.Context(), "other", declared("moved"), nil)
		c.must(err)
		if !strings.Contains(log.String(), "moved from app") {
			t.Errorf("log: %s", &log)
		}
		_, err = p.Sync(t.Context(), "app", declared("a"), &core.SyncOptions{KeepRemoved: true})
		c.must(err)
		c.expectRunning("a kept manual moved", 10*time.Second)
		if c.job("kept").Source.Left.IsZero() {
			t.Error("the removed job is not marked")
		}
		c.must(p.Delete(t.Context(), "a"))
		c.sync(p.Scheduler, "a")
		c.expectRunning("a manual moved", 10*time.Second)
	})
}

func TestSyncCost(t *testing.T) {
	withPods(t, 0, nil, func(t *testing.T, c *cluster) {
		c.deploy("a")
		plain, restarted := &hookedStore{Store: c.store.Connect()}, &hookedStore{Store: c.store.Connect()}
		c.startWith(plain, core.Options{}, nil)
		c.sync(c.startWith(restarted, core.Options{}, nil).Scheduler, "a")
		time.Sleep(5 * time.Minute)
		if n := plain.recordReads.Load(); n != 0 {
			t.Errorf("a pod without sets read %d records", n)
		}
		if scans, reads := restarted.scans.Load(), restarted.recordReads.Load(); scans != 0 || reads > 12 {
			t.Errorf("an unchanged declaration caused %d scans and %d reads", scans, reads)
		}
	})
}

func TestSyncLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.syncer(c.store.Connect())
		var many strings.Builder
		for i := range core.MaxBatch + 1 {
			fmt.Fprint(&many, " j", i)
		}
		c.sync(s, many.String())
		if n := len(c.sync(s, "a").Removed); n != core.MaxBatch+1 {
			t.Errorf("%d jobs were removed", n)
		}
		c.expectStored("a")

		for i := range 501 {
			jobs := declared("a")
			jobs[0].Payload = core.JSON(i)
			_, err := s.Sync(t.Context(), "app", jobs, nil)
			c.must(err)
		}
		recs, err := c.store.List(t.Context(), core.ListQuery{Prefix: "sync/", Limit: 1})
		c.must(err)
		if n := strings.Count(string(recs[0].State), ":"); n < 500 || n > 510 {
			t.Errorf("the record has %d entries, want 500 ranks and a few fields", n)
		}

		for i := 2; i <= 65; i++ {
			_, err := s.Sync(t.Context(), fmt.Sprint("set", i), nil, &core.SyncOptions{AllowEmpty: true})
			if errors.Is(err, core.ErrInvalid) != (i == 65) {
				t.Errorf("set %d: %v", i, err)
			}
		}
	})
}
