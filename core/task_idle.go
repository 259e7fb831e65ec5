package core

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/internal/base/lanewait"
)

func init() { lanewait.Idle = lanesIdleFor } //nolint:gochecknoinits // keeps a hook for tests out of the API

// lanesIdleFor implements lanewait.Idle.
func lanesIdleFor(ctx context.Context, scheduler any, least time.Duration) (time.Duration, error) {
	s, _ := scheduler.(*Scheduler)
	index, now, err := s.openIndex(ctx)
	if err != nil {
		return 0, err
	}
	next, err := index.NextWork(ctx, now+clock.FromDuration(least))
	return min(next-now, clock.FromDuration(validate.MaxDuration)).Duration(), err
}
