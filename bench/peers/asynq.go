package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hibiken/asynq"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
)

// asynqCheck is the polling interval of an idle asynq server. The default of one second would
// dominate the lateness.
const asynqCheck = 10 * time.Millisecond

// asynqDispatchCheck replaces asynqCheck in the dispatch workloads, which model a deployment with
// many polling pods.
const asynqDispatchCheck = 100 * time.Millisecond

// asynqDispatchLoads returns the dispatch workloads that need no concurrency groups.
func asynqDispatchLoads() []string {
	return []string{"wait-small", "wait-usual", "busy-plain", "cost-4", "cost-40", "cost-120"}
}

func asynqCheckFor(w *bench.Workload) time.Duration {
	if slices.Contains(asynqDispatchLoads(), w.TaskLoad) {
		return asynqDispatchCheck
	}
	return asynqCheck
}

// asynqPeer returns asynq in its documented setup: one process enqueues the periodic tasks, and all
// processes execute them.
func asynqPeer() peer {
	return peer{
		name: "asynq", about: "asynq with a PeriodicTaskManager in one pod and a server in every pod", module: "github.com/hibiken/asynq", store: redis,
		settings: func(w *bench.Workload) []figure.Fact { return asynqSettings(w, "managers", "1") },
		check:    checkAsynq,
		notes:    []string{"a single pod enqueues all tasks; if that pod fails, no other pod takes over"},
		run:      func(ctx context.Context, p *bench.PeerPod, ready func()) error { return runAsynq(ctx, p, ready, 1) },
		runTasks: runAsynqTasks, taskSettings: asynqTaskSettings,
		taskLoads: append([]string{"", "submit", "drain", "enqueue", "batch", "size"}, asynqDispatchLoads()...),
	}
}

// asynqUniquePeer returns asynq with a manager in every pod. It relies on unique tasks to prevent
// duplicates.
func asynqUniquePeer() peer {
	return peer{
		name: "asynq-unique", about: "asynq with a PeriodicTaskManager in every pod and unique tasks", module: "github.com/hibiken/asynq", store: redis,
		settings: func(w *bench.Workload) []figure.Fact {
			return asynqSettings(w, "managers", strconv.Itoa(w.Pods), "unique", w.Every.String())
		},
		check: checkAsynq,
		notes: []string{"a task is unique only until it has been processed, so a slower manager can enqueue the same trigger again"},
		run: func(ctx context.Context, p *bench.PeerPod, ready func()) error {
			return runAsynq(ctx, p, ready, p.Workload.Pods, asynq.Unique(p.Workload.Every))
		},
	}
}

func asynqSettings(w *bench.Workload, more ...string) []figure.Fact {
	return facts(append([]string{"TaskCheckInterval", asynqCheck.String(), "Concurrency", strconv.Itoa(w.Concurrency), "MaxRetry", "0"}, more...)...)
}

// checkAsynq rejects workloads that asynq cannot schedule. Its cron expressions have no seconds
// field, and intervals longer than a second count from the manager's start time.
func checkAsynq(w *bench.Workload) error {
	if w.Spread {
		return errors.New("asynq does not support sub-second fire times; use -arrival boundary")
	}
	_, err := asynqSpec(w.Every)
	return err
}

func asynqSpec(every time.Duration) (string, error) {
	switch {
	case every == time.Second:
		return "@every 1s", nil
	case every < time.Hour && every%time.Minute == 0 && time.Hour%every == 0:
		return fmt.Sprintf("*/%d * * * *", every/time.Minute), nil
	}
	return "", fmt.Errorf("asynq cannot fire on multiples of %v; use 1s or a number of minutes that divides an hour", every)
}

// asynqJobs provides the periodic tasks to a manager.
type asynqJobs []*asynq.PeriodicTaskConfig

// GetConfigs implements [asynq.PeriodicTaskConfigProvider].
func (j asynqJobs) GetConfigs() ([]*asynq.PeriodicTaskConfig, error) { return j, nil }

func asynqServer(p *bench.PeerPod) *asynq.Server {
	return asynq.NewServer(asynq.RedisClientOpt{Addr: redisAddr(p)}, asynq.Config{
		Concurrency: p.Workload.Concurrency, TaskCheckInterval: asynqCheckFor(&p.Workload), LogLevel: asynq.FatalLevel, ShutdownTimeout: p.Workload.Drain(),
	})
}

// runAsynq runs one asynq pod. Pods whose number is less than managers also run a
// PeriodicTaskManager.
func runAsynq(ctx context.Context, p *bench.PeerPod, ready func(), managers int, options ...asynq.Option) error {
	server := asynqServer(p)
	err := server.Start(asynq.HandlerFunc(func(ctx context.Context, t *asynq.Task) error {
		n, err := strconv.Atoi(string(t.Payload()))
		if err != nil {
			return fmt.Errorf("cannot parse the job number: %w", err)
		}
		p.Handle(ctx, n, time.Time{}, 1)
		return nil
	}))
	if err != nil {
		return fmt.Errorf("start the server: %w", err)
	}
	defer server.Shutdown()
	if p.Number < managers {
		m, err := asynqManager(p, options)
		if err != nil {
			return err
		}
		if err := m.Start(); err != nil {
			return fmt.Errorf("start the manager: %w", err)
		}
		defer m.Shutdown()
	}
	ready()
	<-ctx.Done()
	return nil
}

func asynqManager(p *bench.PeerPod, options []asynq.Option) (*asynq.PeriodicTaskManager, error) {
	spec, err := asynqSpec(p.Workload.Every)
	if err != nil {
		return nil, err
	}
	options = append(options, asynq.MaxRetry(0))
	var jobs asynqJobs
	for n := range p.Workload.Jobs {
		jobs = append(jobs, &asynq.PeriodicTaskConfig{Cronspec: spec, Task: asynq.NewTask("bench", []byte(strconv.Itoa(n))), Opts: options})
	}
	m, err := asynq.NewPeriodicTaskManager(asynq.PeriodicTaskManagerOpts{
		RedisConnOpt: asynq.RedisClientOpt{Addr: redisAddr(p)}, PeriodicTaskConfigProvider: jobs,
		SchedulerOpts: &asynq.SchedulerOpts{LogLevel: asynq.FatalLevel},
	})
	if err != nil {
		return nil, fmt.Errorf("create the manager: %w", err)
	}
	return m, nil
}
