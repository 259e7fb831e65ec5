package core_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/belfry-io/belfry/core"
)

// remindTenant enqueues a reminder under the limits of its tenant.
func remindTenant(ctx context.Context, s *core.Scheduler, tenant string, note Note) (core.Enqueued, error) {
	return Remind.Enqueue(ctx, s, note, core.Task{
		Group:      "tenant/" + tenant,
		GroupLimit: 5,                                        // at most 5 at a time
		GroupRate:  core.Rate{Starts: 100, Per: time.Minute}, // at most 100 starts in any minute
	})
}

func ExampleTask_tenantRateLimit() {
	ctx := context.Background()
	reminded := make(chan string, 200)
	s, stop := startPod(func(s *core.Scheduler) {
		Remind.Handle(s, func(_ context.Context, _ core.Run, note Note) error {
			reminded <- note.User
			return nil
		})
	})
	defer stop()

	// One tenant uses up its rate, and has ten more tasks waiting.
	for range 110 {
		if _, err := remindTenant(ctx, s, "acme", Note{User: "ann"}); err != nil {
			log.Panic(err)
		}
	}
	for range 100 {
		<-reminded
	}

	// Another tenant does not wait for them.
	if _, err := remindTenant(ctx, s, "globex", Note{User: "bob"}); err != nil {
		log.Panic(err)
	}
	fmt.Println("next:", <-reminded)
	// Output: next: bob
}
