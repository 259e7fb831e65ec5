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
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// declared returns one job for each word in ids.
func declared(ids string) []core.Job {
	var all []core.Job
	for id := range strings.FieldsSeq(ids) {
		all = append(all, core.Job{ID: id, Handler: "work", Schedule: core.Every(5 * time.Second)})
	}
	return all
}

func newSyncer(c *clustertest.Cluster, store core.Store) *core.Scheduler {
	c.T.Helper()
	s, err := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
	c.Must(err)
	return s
}

// passFakeTime advances the clock of a synctest bubble. It panics outside a bubble.
func passFakeTime(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// deploy starts a pod that calls Sync before Run.
func deploy(c *clustertest.Cluster, ids string) (*clustertest.Pod, core.SyncResult) {
	c.T.Helper()
	p := &clustertest.Pod{Done: make(chan struct{}), Store: c.Store.Connect()}
	p.Scheduler = newSyncer(c, p.Store)
	p.Handle("work", func(_ context.Context, run core.Run) error {
		c.Mu.Lock()
		defer c.Mu.Unlock()
		c.Runs = append(c.Runs, clustertest.Execution{Run: run, At: time.Now()})
		return nil
	})
	result := syncJobs(c, p.Scheduler, ids)
	ctx, stop := context.WithCancel(c.T.Context())
	p.Stop = stop
	c.Pods = append(c.Pods, p)
	c.Running.Go(func() {
		p.Err = p.Run(ctx)
		close(p.Done)
	})
	passFakeTime(2 * time.Second)
	return p, result
}

func syncJobs(c *clustertest.Cluster, s *core.Scheduler, ids string) core.SyncResult {
	c.T.Helper()
	result, err := s.Sync(c.T.Context(), "app", declared(ids), nil)
	c.Must(err)
	return result
}

// expectRunning checks that exactly the given jobs run in every ten seconds of a period.
func expectRunning(c *clustertest.Cluster, ids string, period time.Duration) {
	c.T.Helper()
	passFakeTime(time.Second) // runs that were already claimed still start
	for range period / (10 * time.Second) {
		from := len(c.Ran(""))
		passFakeTime(10 * time.Second)
		var got []string
		for _, r := range c.Ran("")[from:] {
			got = append(got, r.Job)
		}
		slices.Sort(got)
		if got := strings.Join(slices.Compact(got), " "); got != ids {
			c.T.Fatalf("jobs %q ran, want %q", got, ids)
		}
	}
}

func expectStored(c *clustertest.Cluster, ids string) {
	c.T.Helper()
	var got []string
	for job, err := range c.Client().Jobs(c.T.Context(), core.JobQuery{}) {
		c.Must(err)
		got = append(got, job.ID)
	}
	if got := strings.Join(got, " "); got != ids {
		c.T.Fatalf("jobs %q are stored, want %q", got, ids)
	}
}

func TestSyncRollingDeploy(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		old, _ := deploy(c, "both old")
		expectRunning(c, "both old", 10*time.Second)
		canary, result := deploy(c, "both new")
		if result.Jobs[0].Kind != core.PutSame || result.Jobs[1].Kind != core.PutCreated {
			t.Errorf("result of the new version: %+v", result)
		}
		expectStored(c, "both new")
		c.ShutDown(old)
		if _, result = deploy(c, "both old"); !result.Superseded {
			t.Errorf("result of the restarted old pod: %+v", result)
		}
		expectRunning(c, "both new", 3*time.Minute)

		c.ShutDown(canary) // a restart of the only new pod is not a rollback
		expectRunning(c, "both new", 40*time.Second)
		deploy(c, "both new")
		expectRunning(c, "both new", 2*time.Minute)
		c.CheckOnce()
	})
}

func TestSyncRollback(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(_ *testing.T, c *clustertest.Cluster) {
		deploy(c, "v1")
		deploy(c, "v2")
		v3, _ := deploy(c, "v3")
		v3.Kill()
		time.Sleep(85 * time.Second)
		expectRunning(c, "v2", 2*time.Minute)
		if n := len(c.Ran("v1")); n > 1 {
			c.T.Errorf("the oldest version ran %d times", n)
		}
		deploy(c, "v3") // the same version is deployed again
		expectRunning(c, "v3", 2*time.Minute)
	})
}

func TestSyncRevert(t *testing.T) {
	t.Run("restart of the only pod", func(t *testing.T) {
		clustertest.WithPods(t, 0, nil, func(_ *testing.T, c *clustertest.Cluster) {
			for _, ids := range []string{"a", "b", "a", "b"} {
				p, _ := deploy(c, ids)
				expectRunning(c, ids, 10*time.Second)
				c.ShutDown(p)
			}
		})
	})
	t.Run("reload", func(t *testing.T) {
		clustertest.WithPods(t, 0, nil, func(_ *testing.T, c *clustertest.Cluster) {
			first, _ := deploy(c, "a")
			second, _ := deploy(c, "a")
			syncJobs(c, first.Scheduler, "b")
			syncJobs(c, first.Scheduler, "c")
			syncJobs(c, second.Scheduler, "b") // this pod lags behind
			expectRunning(c, "c", 10*time.Second)
			syncJobs(c, first.Scheduler, "a")
			expectRunning(c, "a", 2*time.Minute)
		})
	})
	t.Run("newer pod has not called Run yet", func(t *testing.T) {
		clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
			old, _ := deploy(c, "a")
			c.ShutDown(old)
			syncJobs(c, newSyncer(c, c.Store.Connect()), "b")
			if !syncJobs(c, newSyncer(c, c.Store.Connect()), "a").Superseded {
				t.Error("the older declaration was applied")
			}
			time.Sleep(time.Minute)
			syncJobs(c, newSyncer(c, c.Store.Connect()), "a")
			expectStored(c, "a")
		})
	})
}

func startsJobScan(call *faultstore.Call) bool {
	return call.List.Prefix == "job/" && call.List.After == ""
}

// TestSyncOvertaken deploys a newer version while an older version is being applied.
func TestSyncOvertaken(t *testing.T) {
	for _, dies := range []bool{false, true} {
		t.Run(fmt.Sprint("before a late write, dies=", dies), func(t *testing.T) {
			clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
				conn := c.Store.Connect()
				var once sync.Once
				slow := faultstore.Wrap(conn, faultstore.Rule{
					Methods: faultstore.Apply,
					If:      func(call *faultstore.Call) bool { return faultstore.HasOps(call) && isJobKey(call.Keys[0]) },
					Before:  func(*faultstore.Call) { once.Do(func() { deploy(c, "both new") }) },
					After: func(*faultstore.Call) {
						if dies {
							conn.Close()
						}
					},
				})
				result, err := newSyncer(c, slow).Sync(t.Context(), "app", declared("both old"), nil)
				if (err != nil) != dies || result.Superseded == dies {
					t.Errorf("Sync = %+v, %v", result, err)
				}
				expectStored(c, "both new old")
				time.Sleep(map[bool]time.Duration{false: 31 * time.Second, true: 91 * time.Second}[dies])
				expectRunning(c, "both new", time.Minute)
			})
		})
	}
	t.Run("before the scan", func(t *testing.T) {
		clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
			overtake := sync.OnceFunc(func() { deploy(c, "both new") })
			slow := faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.List, If: startsJobScan, Before: func(*faultstore.Call) { overtake() }})
			if result := syncJobs(c, newSyncer(c, slow), "both old"); !result.Superseded {
				t.Errorf("Sync = %+v", result)
			}
			expectRunning(c, "both new", time.Minute)
		})
	})
}

func TestHeavy_SyncConcurrent(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		var wg sync.WaitGroup
		for i := range 9 {
			p, _ := deploy(c, "start")
			wg.Go(func() {
				time.Sleep(time.Duration(9-i) * 2 * time.Second) // all pods call Sync at the same time
				if _, err := p.Sync(t.Context(), "app", declared(fmt.Sprintf("a%d b%[1]d", i%3)), nil); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		time.Sleep(95 * time.Second)
		runs := c.Ran("")
		expectRunning(c, fmt.Sprintf("a%s b%[1]s", runs[len(runs)-1].Job[1:]), 2*time.Minute)
		c.CheckOnce()
	})
}

// TestSyncInterrupted kills a pod after each write of Sync. The next pod finishes the work.
func TestSyncInterrupted(t *testing.T) {
	for writes, finished := 1, false; !finished; writes++ {
		clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
			deploy(c, "both old")
			conn, left := c.Store.Connect(), writes
			dying := faultstore.Wrap(conn, faultstore.Rule{Methods: faultstore.Apply, If: faultstore.HasOps, After: func(*faultstore.Call) {
				if left--; left == 0 {
					conn.Close()
				}
			}})
			_, err := newSyncer(c, dying).Sync(t.Context(), "app", declared("both new"), nil)
			finished = err == nil || t.Failed() || writes > 20
			deploy(c, "both new")
			expectRunning(c, "both new", 10*time.Second)
		})
	}
}

func TestSyncLostReplies(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		lose := false
		s := newSyncer(c, faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.Apply, LoseReply: true, If: func(call *faultstore.Call) bool {
			if !faultstore.HasOps(call) {
				return false
			}
			lose = !lose
			return lose
		}}))
		for _, ids := range []string{"a b c", "c d", "a b c"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := s.Sync(ctx, "app", declared(ids), nil)
			cancel()
			c.Must(err)
			expectRunning(c, ids, 10*time.Second)
		}
	})
}

// TestHeavy_SyncRecordLost checks that running pods restore the order of their declarations if the store
// loses the set's record. The delays vary which pod notices the loss first.
func TestHeavy_SyncRecordLost(t *testing.T) {
	for delay := time.Duration(0); delay < 30*time.Second; delay += 2 * time.Second {
		clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
			deploy(c, "old")
			deploy(c, "new")
			time.Sleep(2*time.Minute + delay)
			recs, err := c.Store.List(t.Context(), core.ListQuery{Prefix: "sync/", Limit: 1})
			c.Must(err)
			a, err := c.Store.Apply(t.Context(), []core.Op{{Old: recs[0], Delete: true}})
			c.Must(errors.Join(err, a.Results[0].Err))
			time.Sleep(40 * time.Second)
			deploy(c, "old")
			expectRunning(c, "new", 10*time.Second)
		})
	}
}

func TestSyncBadDeclarationRemovesNothing(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		p, _ := deploy(c, "a")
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
		expectRunning(c, "a", time.Minute)

		jobs := declared("b c")
		jobs[1].DaysOff = []string{"missing"}
		if result, err := p.Sync(t.Context(), "app", jobs, nil); !errors.Is(err, core.ErrInvalid) || result.Jobs != nil {
			t.Errorf("Sync with a missing calendar = %+v, %v", result, err)
		}
		expectRunning(c, "a", time.Minute)

		_, err := p.Sync(t.Context(), "app", nil, &core.SyncOptions{AllowEmpty: true})
		c.Must(err)
		expectRunning(c, "", 10*time.Second)
	})
}

func TestSyncOwnership(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(declared("manual")...)
		p, _ := deploy(c, "a kept moved")
		other := newSyncer(c, c.Store.Connect())
		_, err := other.Sync(t.Context(), "other", declared("moved new"), nil)
		if !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), `belongs to the job file or set "app"`) {
			t.Errorf("Sync of another set's job: %v", err)
		}
		expectStored(c, "a kept manual moved")

		_, err = p.Sync(t.Context(), "app", declared("a"), &core.SyncOptions{KeepRemoved: true})
		c.Must(err)
		_, err = other.Sync(t.Context(), "other", declared("moved"), nil)
		c.Must(err)
		expectRunning(c, "a kept manual moved", 10*time.Second)
		if c.Job("kept").Source.Left.IsZero() {
			t.Error("the removed job is not marked")
		}
		c.Must(p.Delete(t.Context(), "a"))
		syncJobs(c, p.Scheduler, "a")
		expectRunning(c, "a manual moved", 10*time.Second)
	})
}

func TestSyncAppliesARejectedDeclarationLater(t *testing.T) {
	for newer, want := range map[string]string{"": "b", "c": "c"} {
		t.Run("newer="+newer, func(t *testing.T) {
			clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
				p, _ := deploy(c, "a")
				jobs := declared("b")
				jobs[0].DaysOff = []string{"late"}
				if _, err := p.Sync(t.Context(), "app", jobs, nil); !errors.Is(err, core.ErrInvalid) {
					t.Errorf("Sync with a missing calendar: %v", err)
				}
				if newer != "" {
					deploy(c, newer)
				}
				_, err := p.PutCalendar(t.Context(), core.Calendar{Name: "late"})
				c.Must(err)
				passFakeTime(10 * time.Second)
				expectRunning(c, want, 2*time.Minute)
			})
		})
	}
}

func TestSyncCost(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		deploy(c, "a")
		var plainReads, restartedReads, restartedScans atomic.Int64
		readsSet := func(call *faultstore.Call) bool {
			return len(call.Keys) == 1 && strings.HasPrefix(call.Keys[0], "sync/")
		}
		plain := faultstore.Wrap(c.Store.Connect(), faultstore.Rule{Methods: faultstore.Get, If: readsSet, Count: &plainReads})
		restarted := faultstore.Wrap(c.Store.Connect(),
			faultstore.Rule{Methods: faultstore.Get, If: readsSet, Count: &restartedReads},
			faultstore.Rule{Methods: faultstore.List, If: startsJobScan, Count: &restartedScans})
		c.StartWith(plain, core.Options{}, nil)
		syncJobs(c, c.StartWith(restarted, core.Options{}, nil).Scheduler, "a")
		time.Sleep(5 * time.Minute)
		if n := plainReads.Load(); n != 0 {
			t.Errorf("a pod without sets read %d records", n)
		}
		if scans, reads := restartedScans.Load(), restartedReads.Load(); scans != 0 || reads > 12 {
			t.Errorf("an unchanged declaration caused %d scans and %d reads", scans, reads)
		}
	})
}

func TestHeavy_SyncLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		s := newSyncer(c, c.Store.Connect())
		var many strings.Builder
		for i := range core.MaxBatch + 1 {
			fmt.Fprint(&many, " j", i)
		}
		syncJobs(c, s, many.String())
		if n := len(syncJobs(c, s, "a").Removed); n != core.MaxBatch+1 {
			t.Errorf("%d jobs were removed", n)
		}
		expectStored(c, "a")

		for i := range 501 {
			jobs := declared("a")
			jobs[0].Payload = core.JSON(i)
			_, err := s.Sync(t.Context(), "app", jobs, nil)
			c.Must(err)
		}
		recs, err := c.Store.List(t.Context(), core.ListQuery{Prefix: "sync/", Limit: 1})
		c.Must(err)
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

func TestSyncRollsBackToALowerRevision(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(core.Job{ID: "job", Schedule: core.Manual(), Revision: 3})
		s := newSyncer(c, c.Store.Connect())
		for _, version := range []int{1, 2, 1} {
			job := core.Job{ID: "job", Schedule: core.Manual(), Priority: version, Revision: uint64(version)}
			_, err := s.Sync(t.Context(), "app", []core.Job{job}, nil)
			c.Must(err)
			if got := c.Job("job").Priority; got != version {
				t.Errorf("version %d is stored, want %d", got, version)
			}
		}
	})
}
