package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/riverqueue/river"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

const (
	// riverPoll is how often River polls for jobs whose notification it has suppressed. The default
	// of one second would delay the last tasks of each phase.
	riverPoll = 10 * time.Millisecond

	// riverTaskPool is the size of each pod's connection pool. On a two-core machine, a connection
	// for each of the 64 producers gives lower throughput and a much longer delay.
	riverTaskPool = 16
)

func riverTaskSettings(w *bench.Workload) []figure.Fact {
	return facts("FetchCooldown", riverCooldown.String(), "FetchPollInterval", riverPoll.String(), "MaxWorkers", strconv.Itoa(w.Concurrency), "pool_max_conns", strconv.Itoa(riverTaskPool))
}

// riverTask is the payload of a task as River's job arguments.
type riverTask bench.TaskArgs

// Kind implements [river.JobArgs].
func (riverTask) Kind() string { return "task" }

// runRiverTasks runs one River pod of the task benchmark.
func runRiverTasks(ctx context.Context, p *bench.PeerPod, ready func()) error {
	workers := river.NewWorkers()
	err := river.AddWorkerSafely(workers, river.WorkFunc(func(_ context.Context, job *river.Job[riverTask]) error {
		p.HandleTask(bench.TaskArgs(job.Args))
		return nil
	}))
	if err != nil {
		return fmt.Errorf("add the worker: %w", err)
	}
	return runRiverClient(ctx, p, riverTaskPool, &river.Config{Workers: workers, FetchPollInterval: riverPoll}, func(client *riverClient) {
		p.SubmitWith(func(ctx context.Context, args bench.TaskArgs, at time.Time) error {
			_, err := client.Insert(ctx, riverTask(args), &river.InsertOpts{ScheduledAt: at})
			return err
		})
		ready()
	})
}
