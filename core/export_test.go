package core

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/request"
	"github.com/belfry-io/belfry/core/internal/step"
)

// PauseStarted pauses a task even if it has started. A store can hold such a task.
func PauseStarted(ctx context.Context, s *Scheduler, id string) error {
	return s.requests.Do(ctx, request.New("pause", id, step.Event{Type: step.EventPause}))
}
