package web

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestCheckJobSeesTheStoredFormOfATask(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var checked core.Job
		b := newFixture(t, Options{CheckJob: func(j *core.Job) error {
			checked = *j
			return nil
		}})
		encode := func(v any) string {
			data, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			return string(data)
		}
		client := b.remote([]string{"", ""})
		for path, enqueue := range map[string]func(core.Task){
			"rest":       func(task core.Task) { b.send("POST", "/api/v1/tasks", encode(task)) },
			"rest-batch": func(task core.Task) { b.send("POST", "/api/v1/task-batches", `{"tasks": [`+encode(task)+`]}`) },
			"rpc":        func(task core.Task) { client.Enqueue(t.Context(), task) },
			"rpc-batch":  func(task core.Task) { client.EnqueueBatch(t.Context(), []core.Task{task}) },
		} {
			for i, c := range []struct {
				task    core.Task
				retries int
			}{
				{core.Task{}, 20},
				{core.Task{Retry: core.Retry{Max: -1}}, 0},
				{core.Task{AtMostOnce: true, Retry: core.Retry{Delay: time.Minute}}, 0},
				{core.Task{Retry: core.Retry{Max: 3}, Group: "g", Ordered: true, Discard: true}, 3},
			} {
				c.task.Handler = "work"
				c.task.ID = fmt.Sprint(path, i)
				c.task.At = time.Now().Add(time.Hour).Truncate(time.Second)
				enqueue(c.task)
				stored, err := client.Job(t.Context(), core.TaskID("work", c.task.ID))
				if err != nil || checked.Retry.Max != c.retries || encode(checked) != encode(stored.Job) {
					t.Errorf("%s: checked %s, stored %s: %v", c.task.ID, encode(checked), encode(stored.Job), err)
				}
			}
		}
	})
}
