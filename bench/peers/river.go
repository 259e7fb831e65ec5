package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	// riverCooldown is the minimum time between a pod's fetches, set to the lowest value that River
	// allows. The default of 100 ms would dominate the lateness.
	riverCooldown = river.FetchCooldownMin

	// riverPool is the size of each pod's PostgreSQL connection pool.
	riverPool = 10
)

// riverPeer returns River with periodic jobs. The elected leader inserts a River job for each fire
// time, and all pods execute them.
func riverPeer() peer {
	return peer{
		name: "river", about: "River with periodic jobs, which an elected leader inserts", module: "github.com/riverqueue/river", store: postgres,
		settings: func(w *bench.Workload) []figure.Fact {
			return facts("FetchCooldown", riverCooldown.String(), "MaxWorkers", strconv.Itoa(w.Concurrency), "MaxAttempts", "1", "pool_max_conns", strconv.Itoa(riverPool))
		},
		notes:    []string{"River's documentation recommends intervals of at least a second, and preferably a minute or more"},
		open:     openRiver,
		settled:  awaitRiverLeader,
		run:      runRiver,
		runTasks: runRiverTasks, taskSettings: riverTaskSettings, taskLoads: []string{""},
	}
}

// riverArgs are the arguments of a River job.
type riverArgs struct {
	Job int `json:"job"`
}

// Kind implements [river.JobArgs].
func (riverArgs) Kind() string { return "bench" }

// riverSchedule adapts a job's schedule to River.
type riverSchedule struct {
	pod *bench.PeerPod
	job int
}

// Next implements [river.PeriodicSchedule].
func (s riverSchedule) Next(after time.Time) time.Time { return s.pod.Next(s.job, after) }

func riverClientPool(ctx context.Context, address string, size int32) (*pgxpool.Pool, error) {
	c, err := pgxpool.ParseConfig(address)
	if err != nil {
		return nil, fmt.Errorf("parse the address: %w", err)
	}
	c.MaxConns = size
	pool, err := pgxpool.NewWithConfig(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return pool, nil
}

// openRiver starts PostgreSQL and creates River's tables.
func openRiver(ctx context.Context) (bench.PeerStore, error) {
	s, err := startPostgres(ctx)
	if err != nil {
		return nil, err
	}
	if err := migrateRiver(ctx, s.Address()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func migrateRiver(ctx context.Context, address string) error {
	pool, err := riverClientPool(ctx, address, riverPool)
	if err != nil {
		return err
	}
	defer pool.Close()
	m, err := rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return fmt.Errorf("create River's tables: %w", err)
	}
	if _, err := m.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return fmt.Errorf("create River's tables: %w", err)
	}
	return nil
}

// awaitRiverLeader waits until River has elected a leader, so that the election is not part of the
// measurement.
func awaitRiverLeader(ctx context.Context, address string) error {
	pool, err := riverClientPool(ctx, address, riverPool)
	if err != nil {
		return err
	}
	defer pool.Close()
	for {
		var elected bool
		if err := pool.QueryRow(ctx, "SELECT EXISTS (SELECT FROM river_leader WHERE expires_at > now())").Scan(&elected); err != nil {
			return fmt.Errorf("cannot look up the River leader: %w", err)
		}
		if elected {
			return nil
		}
		if !ctxtime.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("stopped waiting for River to elect a leader: %w", ctx.Err())
		}
	}
}

func runRiver(ctx context.Context, p *bench.PeerPod, ready func()) error {
	workers := river.NewWorkers()
	err := river.AddWorkerSafely(workers, river.WorkFunc(func(ctx context.Context, job *river.Job[riverArgs]) error {
		p.Handle(ctx, job.Args.Job, job.ScheduledAt, job.Attempt)
		return nil
	}))
	if err != nil {
		return fmt.Errorf("add the worker: %w", err)
	}
	var jobs []*river.PeriodicJob
	for n := range p.Workload.Jobs {
		jobs = append(jobs, river.NewPeriodicJob(riverSchedule{p, n}, func() (river.JobArgs, *river.InsertOpts) {
			return riverArgs{Job: n}, &river.InsertOpts{MaxAttempts: 1}
		}, nil))
	}
	// The only effect of TestOnly is that a new leader starts its services without random pauses. They
	// can add up to more than the warm-up, and the first triggers would then count as missing.
	config := &river.Config{Workers: workers, PeriodicJobs: jobs, TestOnly: true}
	return runRiverClient(ctx, p, riverPool, config, func(*riverClient) { ready() })
}

type riverClient = river.Client[pgx.Tx]

// runRiverClient adds the common settings to config and runs a client until ctx is cancelled. It
// calls ready when the client has started.
func runRiverClient(ctx context.Context, p *bench.PeerPod, poolSize int32, config *river.Config, ready func(*riverClient)) error {
	lasting := context.WithoutCancel(ctx) // the client is stopped explicitly so that running jobs can finish
	pool, err := riverClientPool(lasting, p.Address, poolSize)
	if err != nil {
		return err
	}
	defer pool.Close()
	config.Queues = map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: p.Workload.Concurrency}}
	config.FetchCooldown, config.Logger, config.ID = riverCooldown, slog.New(slog.DiscardHandler), p.Name
	client, err := river.NewClient(riverpgxv5.New(pool), config)
	if err != nil {
		return fmt.Errorf("create a client: %w", err)
	}
	if err := client.Start(lasting); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	ready(client)
	<-ctx.Done()
	stopping, cancel := context.WithTimeout(lasting, p.Workload.Drain())
	defer cancel()
	if err := client.Stop(stopping); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	return nil
}
