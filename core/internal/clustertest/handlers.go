package clustertest

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// SlowJob makes the runs of one job take d, unless they are cancelled.
func SlowJob(id string, d time.Duration) core.Handler {
	return func(ctx context.Context, run core.Run) error {
		if run.Job == id {
			ctxtime.Sleep(ctx, d)
		}
		return ctx.Err()
	}
}

// TakesAsNamed is a handler that needs the duration at the end of a task's ID, if there is one.
func TakesAsNamed(ctx context.Context, run core.Run) error {
	if d, err := time.ParseDuration(run.Job[strings.LastIndex(run.Job, "-")+1:]); err == nil {
		ctxtime.Sleep(ctx, d)
	}
	return ctx.Err()
}

// A Gauge counts concurrent runs.
type Gauge struct {
	mu        sync.Mutex
	now, most int
}

func (g *Gauge) add(n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now += n
	g.most = max(g.most, g.now)
}

// Peak returns the highest number of concurrent runs.
func (g *Gauge) Peak() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.most
}

// During returns a handler that takes d.
func (g *Gauge) During(d time.Duration) core.Handler {
	return func(ctx context.Context, _ core.Run) error {
		g.add(1)
		defer g.add(-1)
		ctxtime.Sleep(ctx, d)
		return context.Cause(ctx)
	}
}

// TakeLabelledTime is the handler for the tasks of EnqueueBacklog.
func TakeLabelledTime(ctx context.Context, run core.Run) error {
	d, _ := time.ParseDuration(run.Labels["takes"])
	return new(Gauge).During(d)(ctx, run)
}

// Work is the kind of task that every pod serves.
const Work core.Kind[int] = "work"

// UntilCancelled is a handler that runs until its context ends.
func UntilCancelled(ctx context.Context, _ core.Run) error {
	<-ctx.Done()
	return context.Cause(ctx)
}
