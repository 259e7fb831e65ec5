package core_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestEnqueueAllHasAResultForEachTask(t *testing.T) {
	t.Parallel()
	withPods(t, 2, nil, func(t *testing.T, c *cluster) {
		tasks := make([]core.Task, 1500)
		for i := range tasks {
			tasks[i] = core.Task{Handler: "work", ID: fmt.Sprint(i), Payload: core.JSON(i)}
		}
		tasks[7].Priority = 1000
		tasks[1499].ID = "3"
		results, err := c.client().EnqueueAll(t.Context(), tasks)
		if !errors.Is(err, core.ErrInvalid) || !strings.Contains(err.Error(), "task 8 of 1500") {
			t.Errorf("got %v", err)
		}
		for i, r := range results {
			if (r.Err != nil) != (i == 7) || r.Duplicate != (i == 1499) || r.Err == nil && r.Job != work.TaskID(tasks[i].ID) {
				t.Errorf("task %d: %+v", i, r)
			}
		}
		time.Sleep(5 * time.Second)
		c.checkOnce()
		c.expectPayloads("work~3", "3")
		if n := len(c.ran("")); n != 1498 {
			t.Errorf("%d tasks ran", n)
		}
	})
}

func TestEnqueueAllKeepsTheOrderOfAGroup(t *testing.T) {
	t.Parallel()
	withPods(t, 2, nil, func(t *testing.T, c *cluster) {
		var tasks []core.Task
		var want []string
		for i := range 60 {
			tasks = append(tasks, core.Task{Handler: "work", ID: fmt.Sprint(100 - i), Group: "g", Ordered: true})
			want = append(want, work.TaskID(tasks[i].ID))
		}
		tasks[40].Timeout = -1
		tasks[41].Ordered = false // it is stored, but must not let the later tasks through
		want[40], want[41] = want[41], want[40]
		results, _ := c.client().EnqueueAll(t.Context(), tasks)
		if results[39].Err != nil || results[59].Err == nil || errors.Is(results[59].Err, core.ErrInvalid) {
			t.Fatalf("got %v and %v", results[39].Err, results[59].Err)
		}
		tasks[40].Timeout = 0
		_, err := c.client().EnqueueAll(t.Context(), tasks)
		c.must(err)
		time.Sleep(10 * time.Second)
		c.expectStarts(want...)
	})
}
