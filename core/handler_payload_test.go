package core_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestUndecodableTaskWaitsForANewerPod(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		old, err := core.New(c.Store.Connect(), &core.Options{Name: "old", OnEvent: func(core.Event) {}})
		c.Must(err)
		core.Kind[int]("work").Handle(old, func(context.Context, core.Run, int) error { return nil })
		ctx, stop := context.WithCancel(t.Context())
		stopped := make(chan error)
		go func() { stopped <- old.Run(ctx) }()

		retry := core.Retry{Max: 3, Delay: 10 * time.Second}
		task, err := core.Kind[string]("work").Enqueue(ctx, old, "u-7", core.Task{Retry: retry})
		c.Must(err)
		c.Put(core.Job{ID: "job", Handler: "work", Payload: core.JSON("u-7"), Schedule: core.Manual(), Retry: retry})
		c.RunNow("job")
		<-time.After(3 * time.Second) // simulated time
		stop()
		c.Must(<-stopped)

		c.Start(core.Options{Name: "new"}, func(context.Context, core.Run) error { return nil })
		<-time.After(20 * time.Second)
		if got := c.Job(task.Job).Recent; len(got) != 1 || got[0].Kind != core.Succeeded || got[0].Attempt != 2 {
			t.Errorf("the task's outcomes are %+v", got)
		}
		if got := c.Job("job").Recent; len(got) != 1 || got[0].Attempt != 1 || !strings.Contains(got[0].Error, "cannot decode") {
			t.Errorf("the job's outcomes are %+v", got)
		}
	})
}
