//go:build temporal

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/belfry-io/belfry/bench"
	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/internal/localserver"
)

// temporalQueue is the task queue that all pods poll.
const temporalQueue = "bench"

// temporalPeers returns Temporal with schedules. The server starts a workflow for each fire time,
// and all pods execute the workflows. Temporal's modules take minutes to compile, so this peer
// requires the temporal build tag.
func temporalPeers() []peer {
	return []peer{{
		name: "temporal", about: "Temporal with schedules; the server starts a workflow for each fire time", module: "go.temporal.io/sdk", store: temporal,
		settings: func(w *bench.Workload) []figure.Fact {
			return facts("activity", "local", "MaxConcurrentLocalActivityExecutionSize", strconv.Itoa(w.Concurrency), "Overlap", "AllowAll")
		},
		notes: []string{"uses the development server with in-memory SQLite; Temporal is designed for long workflows, not for short jobs every second"},
		check: func(w *bench.Workload) error {
			if w.Spread || w.Every%time.Second != 0 {
				return errors.New("the schedules of Temporal support only whole seconds")
			}
			return nil
		},
		open: openTemporal,
		run:  runTemporal,
	}}
}

// openTemporal starts Temporal's development server.
func openTemporal(ctx context.Context) (bench.PeerStore, error) {
	path, err := exec.LookPath("temporal")
	if err != nil {
		return nil, fmt.Errorf("start Temporal: %w", err)
	}
	version, err := exec.CommandContext(ctx, path, "--version").Output()
	if err != nil {
		return nil, fmt.Errorf("read Temporal's version: %w", err)
	}
	s, err := localserver.StartTemporary(ctx, "temporal", func(_, addr string) (*exec.Cmd, error) {
		_, port, _ := strings.Cut(addr, ":")
		//nolint:noctx // the path comes from LookPath, and Close stops the process
		return exec.Command(path, "server", "start-dev", "--headless", "--ip", "127.0.0.1", "--port", port, "--log-level", "error"), nil
	})
	if err != nil {
		return nil, err
	}
	settings := facts("Temporal_version", strings.TrimSpace(string(version)), "database", "SQLite in memory")
	return &silentServer{Temporary: s, address: s.Addr, facts: settings, stop: syscall.SIGTERM}, nil
}

// temporalWork adapts the benchmark handler to Temporal.
type temporalWork struct{ pod *bench.PeerPod }

// Fire is the Temporal workflow that executes a job once. The Temporal server appends the fire time
// to the workflow ID, and Fire reads the time from that ID.
func (w *temporalWork) Fire(ctx workflow.Context, job int) error {
	_, at, _ := strings.Cut(workflow.GetInfo(ctx).WorkflowExecution.ID, "@-")
	fire, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return fmt.Errorf("cannot read the fire time: %w", err)
	}
	ctx = workflow.WithLocalActivityOptions(ctx, workflow.LocalActivityOptions{ScheduleToCloseTimeout: time.Minute})
	return workflow.ExecuteLocalActivity(ctx, w.handle, job, fire).Get(ctx, nil)
}

func (w *temporalWork) handle(ctx context.Context, job int, fire time.Time) error {
	w.pod.Handle(ctx, job, fire, 1)
	return nil
}

func runTemporal(ctx context.Context, p *bench.PeerPod, ready func()) error {
	lasting := context.WithoutCancel(ctx) // the worker is stopped explicitly so that running workflows can finish
	c, err := client.DialContext(lasting, client.Options{HostPort: p.Address, Identity: p.Name, Logger: log.NewStructuredLogger(slog.New(slog.DiscardHandler))})
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer c.Close()
	w := worker.New(c, temporalQueue, worker.Options{MaxConcurrentLocalActivityExecutionSize: p.Workload.Concurrency, WorkerStopTimeout: p.Workload.Drain()})
	work := &temporalWork{p}
	w.RegisterWorkflowWithOptions(work.Fire, workflow.RegisterOptions{Name: "fire"})
	if err := w.Start(); err != nil {
		return fmt.Errorf("start: %w", err)
	}
	defer w.Stop()
	if p.Number == 0 {
		if err := addSchedules(ctx, c, p); err != nil {
			return err
		}
	}
	ready()
	<-ctx.Done()
	return nil
}

// addSchedules creates a Temporal schedule for each job.
func addSchedules(ctx context.Context, c client.Client, p *bench.PeerPod) error {
	for n := range p.Workload.Jobs {
		name := fmt.Sprintf("job-%d", n)
		_, err := c.ScheduleClient().Create(ctx, client.ScheduleOptions{
			ID:      name,
			Spec:    client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: p.Workload.Every}}, StartAt: p.Begin},
			Action:  &client.ScheduleWorkflowAction{ID: name + "@", Workflow: "fire", Args: []any{n}, TaskQueue: temporalQueue},
			Overlap: enums.SCHEDULE_OVERLAP_POLICY_ALLOW_ALL,
		})
		if err != nil {
			return fmt.Errorf("add schedule %d: %w", n, err)
		}
	}
	return nil
}
