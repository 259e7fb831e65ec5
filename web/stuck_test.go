package web

import (
	"context"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func TestStuckHandlersAreCounted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		b := newFixture(t, Options{})
		s, err := core.New(b.store, &core.Options{Name: "q", OnEvent: func(core.Event) {}})
		if err != nil {
			t.Fatal(err)
		}
		s.Handle("hung", func(context.Context, core.Run) error {
			<-t.Context().Done()
			return nil
		})
		ended := make(chan error)
		go func() { ended <- s.Run(t.Context()) }()
		t.Cleanup(func() { <-ended })

		b.enqueue(3, core.Task{Handler: "hung", Timeout: time.Second, AtMostOnce: true})
		time.Sleep(20 * time.Second)
		b.want(200, `"stuck":3`, "GET", "queues", "")
		b.want(200, `"stuck":3`, "GET", "pods", "")
		b.wantMetrics(`belfry_stuck_handlers 3`)
	})
}
