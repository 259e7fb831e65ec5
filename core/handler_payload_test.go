package core_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestUndecodableTaskWaitsForANewerPod(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		defer c.stopAll()
		old, err := core.New(c.store.Connect(), &core.Options{Name: "old", OnEvent: func(core.Event) {}})
		c.must(err)
		core.Kind[int]("work").Handle(old, func(context.Context, core.Run, int) error { return nil })
		ctx, stop := context.WithCancel(t.Context())
		stopped := make(chan error)
		go func() { stopped <- old.Run(ctx) }()

		retry := core.Retry{Max: 3, Delay: 10 * time.Second}
		task, err := core.Kind[string]("work").Enqueue(ctx, old, "u-7", core.Task{Retry: retry})
		c.must(err)
		c.put(core.Job{ID: "job", Handler: "work", Payload: core.JSON("u-7"), Schedule: core.Manual(), Retry: retry})
		c.runNow("job")
		<-time.After(3 * time.Second) // simulated time
		stop()
		c.must(<-stopped)

		c.start(core.Options{Name: "new"}, func(context.Context, core.Run) error { return nil })
		<-time.After(20 * time.Second)
		if got := c.job(task.Job).Recent; len(got) != 1 || got[0].Kind != core.Succeeded || got[0].Attempt != 2 {
			t.Errorf("the task's outcomes are %+v", got)
		}
		if got := c.job("job").Recent; len(got) != 1 || got[0].Attempt != 1 || !strings.Contains(got[0].Error, "cannot decode") {
			t.Errorf("the job's outcomes are %+v", got)
		}
	})
}
