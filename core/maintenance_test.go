package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A teamFleet is two pods whose handler records each start. A job's label "does" selects its behavior.
type teamFleet struct {
	*admin.Client

	t      *testing.T
	mu     sync.Mutex
	starts []teamStart
}

// A teamStart is one call of a teamFleet's handler.
type teamStart struct {
	run core.Run
	at  time.Time
}

func startTeamFleet(t *testing.T, prepare func(*core.Scheduler)) *teamFleet {
	t.Helper()
	f, store := &teamFleet{t: t}, memory.New()
	ctx, cancel := context.WithCancel(t.Context())
	var pods sync.WaitGroup
	t.Cleanup(func() { cancel(); pods.Wait() })
	for _, name := range []string{"a", "b"} {
		s, err := core.New(store, &core.Options{Name: name, Queues: []string{core.DefaultQueue, "other"}, Logger: slog.New(slog.DiscardHandler)})
		f.check(err)
		s.Handle("work", f.handle)
		if f.Client = admin.New(s); prepare != nil {
			prepare(s)
		}
		pods.Go(func() { _ = s.Run(ctx) })
	}
	<-time.After(2 * time.Second)
	return f
}

func (f *teamFleet) handle(_ context.Context, r core.Run) error {
	f.mu.Lock()
	f.starts = append(f.starts, teamStart{run: r, at: time.Now()})
	f.mu.Unlock()
	switch r.Labels["does"] {
	case "fail once":
		if r.Attempt == 1 {
			return errors.New("the first attempt fails")
		}
	case "wait":
		<-time.After(10 * time.Second)
	}
	return nil
}

func (f *teamFleet) check(errs ...error) {
	f.t.Helper()
	if err := errors.Join(errs...); err != nil {
		f.t.Fatal(err)
	}
}

// during waits for d, and returns the runs that have started in that time. It selects them by their
// time, because a run that the caller has just made possible can start before the call. It includes
// the first instant and excludes the last, so consecutive calls return each run once.
func (f *teamFleet) during(d time.Duration) (runs []core.Run) {
	from := time.Now()
	until := <-time.After(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.starts {
		if start := &f.starts[i]; !start.at.Before(from) && start.at.Before(until) {
			runs = append(runs, start.run)
		}
	}
	return runs
}

func countByJob(runs []core.Run) map[string]int {
	n := map[string]int{}
	for i := range runs {
		n[runs[i].Job]++
	}
	return n
}

func teamJob(id string, schedule core.Schedule, does string) core.Job {
	return core.Job{ID: id, Handler: "work", Schedule: schedule, Labels: map[string]string{"does": does}}
}

// TestHeavy_HoldStopsEveryKindOfStart also checks that each waiting run starts exactly once after the hold.
func TestHeavy_HoldStopsEveryKindOfStart(t *testing.T) {
	// The queue's hold is shorter, because the other queue keeps running and makes virtual time expensive.
	lengths := map[string]time.Duration{"fleet": 3 * time.Hour, "queue": 20 * time.Minute, "timed": 3 * time.Hour}
	for _, h := range []admintype.Hold{{Reason: "fleet"}, {Reason: "queue", Queue: core.DefaultQueue}, {Reason: "timed"}} {
		length := lengths[h.Reason]
		t.Run(h.Reason, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f, ctx := startTeamFleet(t, nil), t.Context()
				retry, up, other := teamJob("retry", core.Manual(), "fail once"), teamJob("up", core.Manual(), "wait"), teamJob("other", core.Every(time.Second), "")
				retry.Retry, up.OnSuccess, other.Queue = core.Retry{Max: 1, Delay: 30 * time.Second}, []string{"down"}, "other"
				grouped, everywhere := teamJob("grouped", core.Manual(), "wait"), teamJob("everywhere", core.Every(time.Second), "")
				grouped.Group, grouped.GroupLimit, up.Group, up.GroupLimit, everywhere.EveryPod = "g", 1, "g", 1, "all"
				f.check(f.Put(ctx, retry, up, other, grouped, everywhere, teamJob("down", core.Manual(), ""), teamJob("manual", core.Manual(), ""),
					teamJob("tick", core.Every(time.Second), ""), teamJob("paused", core.Every(time.Second), "")), f.Pause(ctx, "paused", "own", time.Time{}))
				for _, id := range []string{"retry", "up", "grouped"} {
					_, err := f.RunNow(ctx, id)
					f.check(err)
					<-time.After(time.Second)
				}
				if h.Reason == "timed" {
					h.Until = time.Now().Add(length + 2*time.Second + time.Millisecond)
				}
				f.check(f.Hold(ctx, h))
				<-time.After(2 * time.Second)
				_, manual := f.RunNow(ctx, "manual")
				task, err := f.Enqueue(ctx, core.Task{Handler: "work"})
				f.check(manual, err)
				held := countByJob(f.during(length))
				if (held["other"] > 1000) != (h.Queue != "") || len(held) != min(1, len(h.Queue)) {
					t.Errorf("starts during the hold: %v", held)
				}
				if h.Until.IsZero() {
					f.check(f.EndHold(ctx, h.Queue))
				}
				synctest.Wait() // the task starts in the same instant, and must still be counted
				after := countByJob(f.during(20 * time.Second))
				for _, id := range []string{"retry", "down", "manual", "grouped", task.Job} {
					if after[id] != 1 {
						t.Errorf("%s started %d times after the hold", id, after[id])
					}
				}
				if j, _ := f.Job(ctx, "tick"); after["paused"]+after["up"] > 0 || after["tick"] < 18 || after["everywhere"] < 36 || !j.Counts.Balanced() || j.Counts.Fires < uint64(length.Seconds()) {
					t.Errorf("starts after the hold: %v; counts: %+v", after, j.Counts)
				}
			})
		})
	}
}

func TestCordonMovesThePodsShare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, ctx := startTeamFleet(t, nil), t.Context()
		for i := range 50 {
			f.check(f.Put(ctx, teamJob(fmt.Sprint("job-", i), core.Every(time.Second), "")))
		}
		onA := func(runs []core.Run) bool {
			return slices.ContainsFunc(runs, func(r core.Run) bool { return r.Pod == "a" })
		}
		f.check(f.Cordon(ctx, "a", "repair"))
		<-time.After(2500 * time.Millisecond)
		if runs := f.during(time.Minute); onA(runs) || len(runs) != 50*60 {
			t.Errorf("%d runs started during the cordon; some on the cordoned pod: %v", len(runs), onA(runs))
		}
		f.check(f.Uncordon(ctx, "a"))
		if runs := f.during(time.Minute); !onA(runs) || len(runs) != 50*60 {
			t.Errorf("%d runs started after the cordon; some on the pod: %v", len(runs), onA(runs))
		}
		if err := f.Cordon(ctx, "typo", ""); !errors.Is(err, core.ErrNotFound) {
			t.Errorf("an unknown pod: %v", err)
		}
	})
}

// TestHeavy_CordonStopsEveryPodRuns covers the runs that one pod assigns to another.
func TestHeavy_CordonStopsEveryPodRuns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, ctx := startTeamFleet(t, nil), t.Context()
		job := teamJob("x", core.Manual(), "fail once")
		job.EveryPod, job.Retry = "all", core.Retry{Max: 1, Delay: 20 * time.Second}
		f.check(f.Put(ctx, job))
		_, err := f.RunNow(ctx, "x")
		<-time.After(2 * time.Second)
		f.check(err, f.Cordon(ctx, "a", ""))
		if runs := f.during(time.Hour); len(runs) != 1 || runs[0].Pod != "b" {
			t.Errorf("starts during the cordon: %+v", runs)
		}
		f.check(f.Uncordon(ctx, "a"))
		if runs := f.during(time.Minute); len(runs) != 1 || runs[0].Pod != "a" || runs[0].Attempt != 2 {
			t.Errorf("starts after the cordon: %+v", runs)
		}
	})
}
