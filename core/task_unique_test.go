package core_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestUniqueWhileUnfinished(t *testing.T) {
	variants := map[string]core.Task{
		"plain":     {},
		"discarded": {Discard: true},
		"ordered":   {Group: "g", Ordered: true},
		"grouped":   {Group: "g", GroupLimit: 2},
	}
	slowly := func(ctx context.Context, run core.Run) error {
		bubble.Sleep(10 * time.Second)
		return failAsNamed(ctx, run)
	}
	for name, task := range variants {
		t.Run(name, func(t *testing.T) {
			clustertest.WithPods(t, 2, slowly, func(t *testing.T, c *clustertest.Cluster) {
				task.ID = "user-1"
				task.UniqueWhileUnfinished = true
				task.Retry = core.Retry{Max: 1, Delay: time.Minute}
				runs := 0
				for _, end := range []string{"", "permanent", "error", "retry", ""} {
					task.Labels = map[string]string{"end": end}
					first := c.Enqueue(task)
					if first.Duplicate {
						t.Fatalf("the task that ends in %q is a duplicate of a finished one", end)
					}
					runs++
					checks := 2 // while the task waits and runs
					if end == "error" || end == "retry" {
						checks++ // and while it waits for the retry
						runs++
					}
					for range checks {
						if again := c.Enqueue(task); !again.Duplicate || again.Trigger != first.Trigger {
							t.Fatalf("got %+v while %+v is unfinished", again, first)
						}
						passFakeTime(6 * time.Second)
					}
					passFakeTime(3 * time.Minute)
					c.WantRuns(first.Job, runs)
				}
			})
		})
	}
}

func TestUniqueTaskRunsOnceForEachAcceptedEnqueue(t *testing.T) {
	var gauge clustertest.Gauge
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var accepted atomic.Int64
		var producers sync.WaitGroup
		for seed := range uint64(4) {
			pod := c.StartWith(clustertest.Network(c.Store.Connect(), 2*time.Millisecond), core.Options{}, gauge.During(30*time.Millisecond))
			producers.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				for range 300 {
					bubble.Sleep(time.Duration(random.IntN(60)) * time.Millisecond)
					got, err := pod.Enqueue(t.Context(), core.Task{Handler: "work", ID: "same", UniqueWhileUnfinished: true})
					if err != nil {
						t.Error(err)
					} else if !got.Duplicate {
						accepted.Add(1)
					}
				}
			})
		}
		producers.Wait()
		passFakeTime(time.Minute)
		if accepted.Load() < 50 || gauge.Peak() != 1 {
			t.Errorf("%d tasks were accepted, and %d ran at once", accepted.Load(), gauge.Peak())
		}
		c.WantRuns(clustertest.Work.TaskID("same"), int(accepted.Load()))
		c.CheckOnce()
	})
}

func TestReplacedTaskStillReportsItsFailure(t *testing.T) {
	clustertest.WithPods(t, 2, failAsNamed, func(t *testing.T, c *clustertest.Cluster) {
		c.Put(clustertest.Manual("dead-letter"))
		task := core.Task{Handler: "work", ID: "same", UniqueWhileUnfinished: true, OnFailure: []string{"dead-letter"}, Labels: map[string]string{"end": "permanent"}}
		for range 20 {
			enqueued, err := c.Client().Enqueue(t.Context(), task)
			c.Must(err)
			_, err = c.Client().WaitTask(t.Context(), enqueued.Job)
			c.Must(err)
		}
		passFakeTime(time.Minute)
		c.WantDownstreamRuns("dead-letter", 20)
	})
}

func TestUniqueWhileUnfinishedNeedsAnIDAndNoDebounce(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		for _, task := range []core.Task{{}, {ID: "a", Debounce: time.Second}} {
			task.Handler = "work"
			task.UniqueWhileUnfinished = true
			if _, err := c.Client().Enqueue(t.Context(), task); !errors.Is(err, core.ErrInvalid) {
				t.Errorf("%+v: got %v, want ErrInvalid", task, err)
			}
		}
	})
}
