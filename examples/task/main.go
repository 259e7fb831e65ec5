// Task shows how to enqueue and run a background task, using the in-memory store. Press Ctrl-C to
// stop it gracefully.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

func main() {
	s, err := core.New(memory.New(), nil)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err = serve(ctx, s)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, s *core.Scheduler) error {
	const welcome core.Kind[string] = "welcome" // a handler's name and its payload type

	welcome.Handle(s, func(ctx context.Context, run core.Run, user string) error {
		run.Logger().InfoContext(ctx, "welcome", "user", user)
		return nil // an error would retry the task with backoff
	})
	if _, err := welcome.Enqueue(ctx, s, "ann", core.Task{}); err != nil {
		return err
	}
	return s.Run(ctx) // runs jobs and tasks until ctx ends
}
