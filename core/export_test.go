package core

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/step"
)

// PauseLikeOldClient pauses a task even if it has started, as version 0.4.0 does.
func PauseLikeOldClient(ctx context.Context, s *Scheduler, id string) error {
	return s.request(ctx, newRequest("pause", id, step.Event{Type: step.EventPause}))
}
