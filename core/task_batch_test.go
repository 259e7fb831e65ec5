package core_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

func TestEnqueueAllHasAResultForEachTask(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		tasks := make([]core.Task, 1500)
		for i := range tasks {
			tasks[i] = core.Task{Handler: "work", ID: fmt.Sprint(i), Payload: core.JSON(i)}
		}
		tasks[7].Priority = 1000
		tasks[1499].ID = "3"
		results, err := c.Client().EnqueueAll(t.Context(), tasks)
		if !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "task 8 of 1500") {
			t.Errorf("got %v", err)
		}
		for i, r := range results {
			if (r.Err != nil) != (i == 7) || r.Duplicate != (i == 1499) || r.Err == nil && r.Job != clustertest.Work.TaskID(tasks[i].ID) {
				t.Errorf("task %d: %+v", i, r)
			}
		}
		time.Sleep(5 * time.Second)
		c.CheckOnce()
		expectPayloads(c, "work~3", "3")
		if n := len(c.Ran("")); n != 1498 {
			t.Errorf("%d tasks ran", n)
		}
	})
}

func TestEnqueueAllKeepsTheOrderOfAGroup(t *testing.T) {
	t.Parallel()
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		var tasks []core.Task
		var want []string
		for i := range 60 {
			tasks = append(tasks, core.Task{Handler: "work", ID: fmt.Sprint(100 - i), Group: "g", Ordered: true})
			want = append(want, clustertest.Work.TaskID(tasks[i].ID))
		}
		tasks[40].Timeout = -1
		tasks[41].Ordered = false // it is stored, but must not let the later tasks through
		want[40], want[41] = want[41], want[40]
		results, _ := c.Client().EnqueueAll(t.Context(), tasks)
		if results[39].Err != nil || results[59].Err == nil || errors.Is(results[59].Err, core.ErrInvalid) {
			t.Fatalf("got %v and %v", results[39].Err, results[59].Err)
		}
		tasks[40].Timeout = 0
		_, err := c.Client().EnqueueAll(t.Context(), tasks)
		c.Must(err)
		time.Sleep(10 * time.Second)
		c.ExpectStarts(want...)
	})
}
