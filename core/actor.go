package core

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/authz"
)

// WithActor returns a copy of ctx that carries the name of an actor, such as a user or a program.
// If you use the returned context to change a job, the change is recorded in the job's audit log
// under the actor's name. Changes made without an actor are not recorded. [JobStatus.Acts]
// holds the eight most recent entries, and package admin reads the full log.
func WithActor(ctx context.Context, name string) context.Context { return authz.WithActor(ctx, name) }
