package core_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
)

type Note struct {
	User string `json:"user"`
}

const Remind core.Kind[Note] = "remind"

// startPod runs a pod on a new memory store. The stop function waits for running handlers.
func startPod(register func(*core.Scheduler)) (s *core.Scheduler, stop func()) {
	store := memory.New()
	s, err := core.New(store, &core.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Panic(err)
	}
	register(s)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	return s, func() {
		cancel()
		if err := errors.Join(<-done, store.Close()); err != nil {
			log.Panic(err)
		}
	}
}

func ExampleKind_Enqueue() {
	ctx := context.Background()
	reminded := make(chan string)
	s, stop := startPod(func(s *core.Scheduler) {
		Remind.Handle(s, func(_ context.Context, _ core.Run, note Note) error {
			reminded <- note.User
			return nil
		})
	})
	defer stop()

	if _, err := Remind.Enqueue(ctx, s, Note{User: "ann"}, core.Task{}); err != nil {
		log.Panic(err)
	}
	fmt.Println("reminded", <-reminded)
	// Output: reminded ann
}

func ExampleKind_With() {
	ctx := context.Background()
	s, stop := startPod(func(s *core.Scheduler) {
		Remind.Handle(s, func(_ context.Context, run core.Run, note Note) error {
			_, err := fmt.Fprintln(run.Output(), note.User, "timeout:", run.Timeout, "last attempt:", run.LastAttempt)
			return err
		})
	})
	defer stop()

	nudge := Remind.With(core.Task{Timeout: time.Minute, Retry: core.Retry{Max: core.NoTaskRetries}})
	notes := []Note{{User: "ann"}, {User: "bob"}}
	results, err := nudge.EnqueueAll(ctx, s, notes, func(i int) core.Task { return core.Task{ID: notes[i].User} })
	if err != nil {
		log.Panic(err)
	}
	for _, task := range results {
		outcome, err := s.WaitTask(ctx, task.Job)
		if err != nil {
			log.Panic(err)
		}
		fmt.Print(task.Job, ": ", outcome.Output)
	}
	// Output:
	// remind~ann: ann timeout: 1m0s last attempt: true
	// remind~bob: bob timeout: 1m0s last attempt: true
}

func ExampleScheduler_RescheduleTask() {
	ctx := context.Background()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		log.Panic(err)
	}
	at := time.Now().Add(time.Hour)

	for range 2 {
		task, err := Remind.Enqueue(ctx, s, Note{User: "ann"}, core.Task{ID: "booking-42", At: at})
		if err != nil {
			log.Panic(err)
		}
		fmt.Println(task.Job, "duplicate:", task.Duplicate)
	}

	id := Remind.TaskID("booking-42")
	if _, err := s.RescheduleTask(ctx, id, at.Add(24*time.Hour)); err != nil {
		log.Panic(err)
	}
	if err := s.CancelTask(ctx, id); err != nil {
		log.Panic(err)
	}
	fmt.Println("not found:", errors.Is(s.CancelTask(ctx, id), core.ErrNotFound))
	// Output:
	// remind~booking-42 duplicate: false
	// remind~booking-42 duplicate: true
	// not found: true
}

func ExampleScheduler_FailedTasks() {
	ctx := context.Background()
	s, stop := startPod(func(s *core.Scheduler) {
		Remind.Handle(s, func(context.Context, core.Run, Note) error {
			return core.Permanent(errors.New("no such user"))
		})
	})
	defer stop()
	if _, err := Remind.Enqueue(ctx, s, Note{User: "bob"}, core.Task{ID: "booking-43"}); err != nil {
		log.Panic(err)
	}
	for range time.Tick(10 * time.Millisecond) { // wait until the task has failed
		if n, err := s.CountFailedTasks(ctx, 1); n > 0 || err != nil {
			break
		}
	}

	for task, err := range s.FailedTasks(ctx) {
		if err != nil {
			log.Panic(err)
		}
		fmt.Println(task.ID, "failed:", task.Recent[0].Error)
		if _, err := s.RetryTask(ctx, task.ID); err != nil {
			log.Panic(err)
		}
	}
	// Output: remind~booking-43 failed: no such user
}

func ExampleSnooze() {
	ctx := context.Background()
	attempts := make(chan int)
	s, stop := startPod(func(s *core.Scheduler) {
		s.Handle("poll", func(_ context.Context, run core.Run) error {
			if run.Attempt < 3 { // the other service is not ready yet
				return core.Snooze(10 * time.Millisecond)
			}
			attempts <- run.Attempt
			return nil
		})
	})
	defer stop()

	// The task has no retries, but it can still snooze.
	if _, err := s.Enqueue(ctx, core.Task{Handler: "poll", Retry: core.Retry{Max: core.NoTaskRetries}}); err != nil {
		log.Panic(err)
	}
	fmt.Println("attempts:", <-attempts)
	// Output: attempts: 3
}

func ExampleRun_SaveCheckpoint() {
	ctx := context.Background()
	done := make(chan struct{})
	s, stop := startPod(func(s *core.Scheduler) {
		s.Handle("export", func(ctx context.Context, run core.Run) error {
			page := 0
			if !run.Checkpoint.IsZero() {
				if err := run.Checkpoint.Decode(&page); err != nil {
					return core.Permanent(err)
				}
			}
			for ; page < 3; page++ {
				if page == 2 && run.Attempt == 1 {
					return errors.New("connection reset")
				}
				fmt.Println("attempt", run.Attempt, "exports page", page)
				if err := run.SaveCheckpoint(ctx, core.JSON(page+1)); err != nil {
					return err
				}
			}
			close(done)
			return nil
		})
	})
	defer stop()

	if _, err := s.Enqueue(ctx, core.Task{Handler: "export", Retry: core.Retry{Delay: 10 * time.Millisecond}}); err != nil {
		log.Panic(err)
	}
	<-done
	// Output:
	// attempt 1 exports page 0
	// attempt 1 exports page 1
	// attempt 2 exports page 2
}

func ExampleScheduler_EnqueueAll() {
	ctx := context.Background()
	s, stop := startPod(func(s *core.Scheduler) {
		Remind.Handle(s, func(context.Context, core.Run, Note) error { return nil })
	})
	defer stop()

	var tasks []core.Task
	for _, user := range []string{"ann", "bob", "ann"} {
		tasks = append(tasks, core.Task{Handler: string(Remind), ID: user, Payload: core.JSON(Note{User: user})})
	}
	results, err := s.EnqueueAll(ctx, tasks)
	if err != nil {
		log.Panic(err)
	}
	for _, result := range results {
		fmt.Println(result.Job, "duplicate:", result.Duplicate)
	}
	// Output:
	// remind~ann duplicate: false
	// remind~bob duplicate: false
	// remind~ann duplicate: true
}

func ExampleTask_debounce() {
	ctx := context.Background()
	s, stop := startPod(func(s *core.Scheduler) {
		Remind.Handle(s, func(_ context.Context, run core.Run, note Note) error {
			_, err := fmt.Fprint(run.Output(), "reminded ", note.User)
			return err
		})
	})
	defer stop()

	for _, user := range []string{"ann", "bob", "cat"} {
		if _, err := Remind.Enqueue(ctx, s, Note{User: user}, core.Task{ID: "owner", Debounce: 100 * time.Millisecond}); err != nil {
			log.Panic(err)
		}
	}
	outcome, err := s.WaitTask(ctx, Remind.TaskID("owner"))
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(outcome.Kind, "-", outcome.Output)
	// Output: succeeded - reminded cat
}

func ExampleTask_deadLetters() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	store := memory.New()
	defer store.Close()
	s, err := core.New(store, nil)
	if err != nil {
		log.Panic(err)
	}
	s.Handle("remind", func(context.Context, core.Run) error {
		return core.Permanent(errors.New("no such user"))
	})
	saveDeadLetter := func(_ context.Context, _ string, _ core.Payload, outcomes []core.Outcome) error {
		fmt.Println("dead letter:", outcomes[0].Error)
		stop()
		return nil
	}

	s.Handle("dead-letter", func(ctx context.Context, run core.Run) error {
		failed, err := s.Job(ctx, run.After.Job)
		if err != nil {
			return err
		}
		return saveDeadLetter(ctx, failed.ID, failed.Payload, failed.Recent)
	})
	err = s.Put(ctx, core.Job{ID: "dead-letter", Schedule: core.Manual(), Retry: core.Retry{Max: 10}})
	if err != nil {
		log.Panic(err)
	}

	_, err = s.Enqueue(ctx, core.Task{Handler: "remind", OnFailure: []string{"dead-letter"}})
	if err != nil {
		log.Panic(err)
	}
	if err := s.Run(ctx); err != nil {
		log.Panic(err)
	}
	// Output:
	// dead letter: no such user
}
