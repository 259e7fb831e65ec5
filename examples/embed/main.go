// Embed shows how to run a recurring job and a task inside your own program, using the in-memory
// store. Press Ctrl-C to stop it gracefully.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

const greet core.Kind[string] = "greet" // a handler's name and its payload type

func run(ctx context.Context) error {
	s, err := core.New(memory.New(), nil) // replace the store to share the work between processes
	if err != nil {
		return err
	}
	greet.Handle(s, func(ctx context.Context, run core.Run, name string) error {
		run.Logger().InfoContext(ctx, "hello", "name", name)
		return nil
	})

	job := greet.Job("hello", "world") // a recurring job
	job.Schedule = core.Every(5 * time.Second)
	if err := s.Put(ctx, job); err != nil {
		return err
	}
	if _, err := greet.Enqueue(ctx, s, "Ann", core.Task{}); err != nil { // a task, which runs once
		return err
	}
	return s.Run(ctx) // blocks until Ctrl-C
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
