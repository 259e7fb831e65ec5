package pod_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/base/percentile"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestHeavy_FourPodsShareTheWork(t *testing.T) {
	for _, spread := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			pods := map[string]int{}
			var running []*clustertest.Pod
			for i := range 4 {
				running = append(running, c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, nil))
			}
			time.Sleep(2 * time.Second)
			c.Put(clustertest.Jobs(200, spread)...)
			time.Sleep(20 * time.Second)
			for _, p := range running {
				p.Stop()
			}
			c.Running.Wait()
			c.CheckOnce()
			for _, r := range c.Ran("") {
				pods[r.Pod]++
				if late := r.At.Sub(r.Fire); late > 10*time.Millisecond {
					t.Errorf("%s started %v late", r, late)
				}
			}
			if n := len(c.Ran("")); n < 200*19 {
				t.Errorf("only %d runs", n)
			}
			for name, n := range pods {
				if n < 200*20/8 || len(pods) != 4 {
					t.Errorf("unfair: %s ran %d of %v", name, n, pods)
				}
			}
			for i := range 200 {
				if n := c.Job(fmt.Sprintf("job-%d", i)).Counts; n.Fires != n.Succeeded {
					t.Errorf("job-%d: %+v", i, n)
				}
			}
		})
	}
}

func TestHeavy_KilledPodDelaysTheOthersLittle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		var running []*clustertest.Pod
		for i := range 4 {
			running = append(running, c.Start(core.Options{Name: fmt.Sprint("pod-", i)}, nil))
		}
		c.Put(clustertest.Jobs(400, true)...)
		time.Sleep(5 * time.Second)
		killed := time.Now()
		running[2].Kill()
		time.Sleep(25 * time.Second)
		for _, p := range running {
			p.Stop()
		}
		c.Running.Wait()
		c.CheckOnce()
		var late []time.Duration
		for _, r := range c.Ran("") {
			if r.Fire.After(killed) && r.Fire.Before(killed.Add(10*time.Second)) {
				late = append(late, r.At.Sub(r.Fire))
			}
		}
		if p99 := percentile.Of(late, 99); len(late) == 0 || p99 > 500*time.Millisecond {
			t.Errorf("p99 lateness of %d runs after the kill is %v", len(late), p99)
		}
		if err := running[2].WaitForExit(); !errors.Is(err, core.ErrClosed) {
			t.Errorf("the killed pod's Run returned %v", err)
		}
		if !c.Saw(core.EventPod, nil) {
			t.Error("nobody found the killed pod dead")
		}
		for i := range 400 {
			if n := c.Job(fmt.Sprintf("job-%d", i)).Counts; n.Pending != 0 || n.Succeeded+n.Lost+n.SkippedMisfire != n.Fires || n.Lost == 0 && n.SkippedMisfire > 0 {
				t.Errorf("job-%d: %+v", i, n)
			}
		}
	})
}

func TestDeadPodsRunIsTakenOver(t *testing.T) {
	for policy, attempts := range map[core.Recover]int{core.RecoverAbandon: 1, core.RecoverRerun: 2} {
		bubble.Test(t, func(t *testing.T) {
			c := clustertest.New(t)
			hang := func(ctx context.Context, run core.Run) error {
				if run.Attempt > 1 {
					return nil
				}
				<-ctx.Done()
				return context.Cause(ctx)
			}
			a := c.Start(core.Options{Name: "a"}, hang)
			c.Put(core.Job{ID: "once", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second)), Recover: policy})
			time.Sleep(3 * time.Second)
			b := c.Start(core.Options{Name: "b"}, hang)
			a.Kill()
			time.Sleep(15 * time.Second)
			b.Stop()
			c.Running.Wait()
			n := c.Job("once").Counts
			if policy == core.RecoverAbandon && n.Lost != 1 || policy == core.RecoverRerun && n.Succeeded != 1 {
				t.Errorf("%v: %+v", policy, n)
			}
			runs := c.Ran("once")
			if len(runs) != attempts || attempts == 2 && (runs[1].Attempt != 2 || runs[1].Token <= runs[0].Token) {
				t.Errorf("%v: ran %v", policy, runs)
			}
		})
	}
}

func TestDrainWaitsForHandlers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, func(ctx context.Context, _ core.Run) error {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(5 * time.Second):
				return nil
			}
		})
		c.Put(core.Job{ID: "slow", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second))})
		time.Sleep(4 * time.Second)
		p.Stop()
		if err := p.WaitForExit(); err != nil {
			t.Errorf("Run returned %v", err)
		}
		if n := c.Job("slow").Counts; n.Succeeded != 1 {
			t.Errorf("the handler was cut off: %+v", n)
		}
	})
}

func TestDrainLimitCancels(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{Drain: 2 * time.Second}, func(ctx context.Context, _ core.Run) error {
			<-ctx.Done()
			if err := context.Cause(ctx); !errors.Is(err, core.ErrDrained) {
				t.Errorf("the context ended with %v", err)
			}
			return context.Cause(ctx)
		})
		c.Put(core.Job{ID: "endless", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second))})
		time.Sleep(4 * time.Second)
		p.Stop()
		if err := p.WaitForExit(); !errors.Is(err, core.ErrDrained) {
			t.Errorf("Run returned %v", err)
		}
		if n := c.Job("endless").Counts; n.Lost != 1 {
			t.Errorf("a run that was cut off is not lost: %+v", n)
		}
	})
}

func TestWrongClockIsReportedAndHarmless(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		wrong := func() time.Time { return time.Now().Add(24 * time.Hour) }
		a, b := c.Start(core.Options{Name: "right"}, nil), c.Start(core.Options{Name: "wrong", Now: wrong}, nil)
		time.Sleep(2 * time.Second)
		c.Put(clustertest.Jobs(40, true)...)
		time.Sleep(10 * time.Second)
		pods, err := c.Client().Pods(t.Context())
		if err != nil || len(pods) != 2 || pods[1].Skew < 23*time.Hour || pods[0].Skew.Abs() > time.Second {
			t.Errorf("pods: %+v, %v", pods, err)
		}
		a.Stop()
		b.Stop()
		c.Running.Wait()
		c.CheckOnce()
		if !c.Saw(core.EventClock, func(e core.Event) bool { return e.Pod == "wrong" }) {
			t.Error("no event reported the wrong clock")
		}
		for i := range 40 {
			if n := c.Job(fmt.Sprintf("job-%d", i)).Counts; n.Fires == 0 || n.Fires != n.Succeeded {
				t.Errorf("job-%d: %+v", i, n)
			}
		}
	})
}

func TestNobodyServesAJob(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		p := c.Start(core.Options{}, nil)
		c.Put(core.Job{ID: "orphan", Handler: "nobody-has-it", Schedule: core.Every(time.Second)},
			core.Job{ID: "fine", Handler: "work", Schedule: core.Every(time.Second)})
		time.Sleep(5 * time.Second)
		if !c.Saw(core.EventUnserved, func(e core.Event) bool { return e.Trigger.Job == "orphan" }) {
			t.Error("no event reported a job that no pod can run")
		}
		if n := len(c.Ran("fine")); n < 4 {
			t.Errorf("the other job ran %d times", n)
		}
		p.Stop()
		c.Running.Wait()
	})
}

func TestSlotsBoundHandlersAndPriorityOrdersThem(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		running, most := 0, 0
		var mu sync.Mutex
		p := c.Start(core.Options{Concurrency: 3}, func(context.Context, core.Run) error {
			mu.Lock()
			running++
			most = max(most, running)
			mu.Unlock()
			time.Sleep(300 * time.Millisecond)
			mu.Lock()
			running--
			mu.Unlock()
			return nil
		})
		fire := core.At(time.Now().Add(3 * time.Second))
		var all []core.Job
		for i := range 12 {
			all = append(all, core.Job{ID: fmt.Sprintf("job-%d", i), Handler: "work", Schedule: fire, Priority: i})
		}
		c.Put(all...)
		time.Sleep(10 * time.Second)
		p.Stop()
		c.Running.Wait()
		if most != 3 {
			t.Errorf("%d handlers ran at once", most)
		}
		runs := c.Ran("")
		if len(runs) != 12 {
			t.Fatalf("%d runs", len(runs))
		}
		for i, r := range runs[:3] {
			if r.Job != "job-11" && r.Job != "job-10" && r.Job != "job-9" {
				t.Errorf("run %d is %s, of low priority", i, r.Job)
			}
		}
	})
}
