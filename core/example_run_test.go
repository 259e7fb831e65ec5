package core_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

func ExampleRetryAfter() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventRetry {
				fmt.Printf("attempt %d failed: %s\n", e.Tried.Number, e.Tried.Error)
			}
			if e.Kind == core.EventEnded {
				fmt.Printf("%s on attempt %d\n", e.Outcome.Kind, e.Outcome.Attempt)
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("export", func(_ context.Context, run core.Run) error {
		if run.Attempt < 3 {
			// Wait at least as long as the remote service requested.
			return core.RetryAfter(errors.New("rate limited"), 20*time.Millisecond)
		}
		return nil
	})
	job := core.Job{ID: "export", Schedule: core.At(time.Now()), Retry: core.Retry{Max: 5, Delay: time.Millisecond}}
	if err := s.Put(ctx, job); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// attempt 1 failed: rate limited
	// attempt 2 failed: rate limited
	// succeeded on attempt 3
}

func ExamplePermanent() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				fmt.Printf("%s on attempt %d\n", e.Outcome.Kind, e.Outcome.Attempt)
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("charge", func(context.Context, core.Run) error {
		// Retrying cannot fix this error, so the run fails even though the job allows retries.
		return core.Permanent(errors.New("card has expired"))
	})
	job := core.Job{ID: "charge", Schedule: core.At(time.Now()), Retry: core.Retry{Max: 5}}
	if err := s.Put(ctx, job); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// failed on attempt 1
}

func ExampleKind() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	type digestArgs struct {
		Recipient string `json:"recipient"`
	}
	const digest core.Kind[digestArgs] = "digest"

	digest.Handle(s, func(_ context.Context, _ core.Run, args digestArgs) error {
		fmt.Println("sending digest to", args.Recipient)
		return nil
	})
	job := digest.Job("digest/ann", digestArgs{Recipient: "ann@example.com"})
	job.Schedule = core.At(time.Now())
	if err := s.Put(ctx, job); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// sending digest to ann@example.com
}

func ExampleMiddleware() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()

	trace := func(next core.Handler) core.Handler {
		return func(ctx context.Context, run core.Run) error {
			fmt.Println("start", run.Job)
			err := next(ctx, run)
			fmt.Printf("end %s, error: %v\n", run.Job, err)
			return err
		}
	}
	s, err := core.New(store, &core.Options{
		Drain:      -1, // exit quickly; production code should keep the default
		Middleware: []core.Middleware{trace},
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("cleanup", func(context.Context, core.Run) error {
		fmt.Println("cleaning up")
		return nil
	})
	if err := s.Put(ctx, core.Job{ID: "cleanup", Schedule: core.At(time.Now())}); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// start cleanup
	// cleaning up
	// end cleanup, error: <nil>
}

func ExampleEvent() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			// Setting OnEvent replaces the default logging. Set LogEvents to keep it.
			if e.Kind == core.EventStarted {
				fmt.Println(e.Kind, e.Trigger.Job)
			}
			if e.Kind == core.EventEnded {
				fmt.Println(e.Kind, e.Trigger.Job, e.Outcome.Kind)
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("ping", func(context.Context, core.Run) error { return nil })
	if err := s.Put(ctx, core.Job{ID: "ping", Schedule: core.At(time.Now())}); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// started ping
	// ended ping succeeded
}

func ExampleScheduler_RunNow() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("reindex", func(_ context.Context, run core.Run) error {
		fmt.Println("running", run.Job, "with cause", run.Cause)
		return nil
	})
	if err := s.Put(ctx, core.Job{ID: "reindex", Schedule: core.Manual()}); err != nil {
		log.Panic(err)
	}

	// RunNow only creates the trigger. Any pod that has the handler can run it.
	if _, err := s.RunNow(ctx, "reindex"); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// running reindex with cause manual
}

func ExampleScheduler_RunWith() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("report", func(_ context.Context, run core.Run) error {
		var region string
		if err := run.Payload.Decode(&region); err != nil {
			return core.Permanent(err)
		}
		fmt.Println("report for", region)
		return nil
	})
	if err := s.Put(ctx, core.Job{ID: "report", Schedule: core.Manual(), Payload: core.JSON("all regions")}); err != nil {
		log.Panic(err)
	}

	// The payload applies only to this run. The job keeps its own payload.
	if _, err := s.RunWith(ctx, "report", core.JSON("Europe")); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// report for Europe
}

// OnSuccess triggers a downstream job after each successful run.
func ExampleJob_chain() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded && e.Trigger.Job == "load" {
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("extract", func(context.Context, core.Run) error {
		fmt.Println("extract")
		return nil
	})
	s.Handle("load", func(_ context.Context, run core.Run) error {
		fmt.Println("load, triggered by", run.After.Job)
		return nil
	})
	err = s.Put(ctx,
		core.Job{ID: "load", Schedule: core.Manual()},
		core.Job{ID: "extract", Schedule: core.At(time.Now()), OnSuccess: []string{"load"}},
	)
	if err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// extract
	// load, triggered by extract
}

// Two jobs in a concurrency group with a limit of 1 run one after the other, even if they are due
// at the same time.
func ExampleJob_concurrencyGroup() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	ended := 0
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				if ended++; ended == 2 {
					stop()
				}
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("vacuum", func(ctx context.Context, _ core.Run) error {
		group, err := s.Group(ctx, "database")
		if err != nil {
			return err
		}
		fmt.Println("slots in use:", len(group.Places))
		return nil
	})
	for _, id := range []string{"vacuum/orders", "vacuum/users"} {
		job := core.Job{ID: id, Handler: "vacuum", Schedule: core.At(time.Now()), Group: "database", GroupLimit: 1}
		if err := s.Put(ctx, job); err != nil {
			log.Panic(err)
		}
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// slots in use: 1
	// slots in use: 1
}

func ExampleScheduler_Outcomes() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, &core.Options{
		Drain: -1, // exit quickly; production code should keep the default
		OnEvent: func(e core.Event) {
			if e.Kind == core.EventEnded {
				stop()
			}
		},
	})
	if err != nil {
		log.Panic(err)
	}

	s.Handle("backup", func(_ context.Context, run core.Run) error {
		fmt.Fprint(run.Output(), "copied 3 files")
		return errors.New("disk is full")
	})
	if err := s.Put(ctx, core.Job{ID: "backup", Schedule: core.At(time.Now())}); err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}

	// The history is in the store, so it can be read without a running pod.
	for o, err := range s.Outcomes(context.Background(), core.OutcomeQuery{Job: "backup", Limit: 10}) {
		if err != nil {
			log.Panic(err)
		}
		fmt.Printf("%s: %s (output: %q)\n", o.Kind, o.Error, o.Output)
	}
	// Output:
	// failed: disk is full (output: "copied 3 files")
}
