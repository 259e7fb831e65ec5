package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/hibiken/asynq"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

func asynqTaskSettings(w *bench.Workload) []figure.Fact {
	return facts("TaskCheckInterval", asynqCheckFor(w).String(), "Concurrency", strconv.Itoa(w.Concurrency))
}

// runAsynqTasks runs one asynq pod of the task benchmark, with a client and a server.
func runAsynqTasks(ctx context.Context, p *bench.PeerPod, ready func()) error {
	client := asynq.NewClient(asynq.RedisClientOpt{Addr: redisAddr(p)})
	defer client.Close() //nolint:errcheck // every call has already returned its own result
	p.SubmitWith(func(ctx context.Context, args bench.TaskArgs, at time.Time) error {
		payload, err := json.Marshal(args)
		if err != nil {
			return err
		}
		var options []asynq.Option
		if !at.IsZero() {
			options = append(options, asynq.ProcessAt(at))
		}
		_, err = client.EnqueueContext(ctx, asynq.NewTask("bench", payload), options...)
		return err
	})
	ready()
	if !p.AwaitStart(ctx) {
		return nil
	}
	server := asynqServer(p)
	err := server.Start(asynq.HandlerFunc(func(_ context.Context, t *asynq.Task) error {
		var args bench.TaskArgs
		if err := json.Unmarshal(t.Payload(), &args); err != nil {
			return fmt.Errorf("decode the payload: %w", err)
		}
		p.HandleTask(args)
		return nil
	}))
	if err != nil {
		return fmt.Errorf("start the server: %w", err)
	}
	defer server.Shutdown()
	<-ctx.Done()
	return nil
}
