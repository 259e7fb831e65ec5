package core

import (
	"context"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/cliptext"
)

// An Act is an entry in a job's audit log. The entry records an operation on the job and the name
// of the user or program that performed the operation. Use [WithActor] to set that name.
type Act struct {
	Time time.Time `json:"time"`
	By   string    `json:"by"`
	Did  string    `json:"did"`           // one of: created, edited, paused, resumed, skipped, skip undone, deleted, run, run cancelled, backfilled, backfills ended
	Fire time.Time `json:"fire,omitzero"` // fire time of the started or cancelled run, or the last skipped fire time
}

type actorKey struct{}

// maxActor is the length to which an actor's name is truncated.
const maxActor = 100 // bytes

// WithActor returns a copy of ctx that carries the name of an actor, such as a user or a program.
// If you use the returned context to change a job, the change is recorded in the job's audit log
// under the actor's name. Changes made without an actor are not recorded. [JobStatus.Acts]
// holds the eight most recent entries, and [Scheduler.Audit] returns the full log.
func WithActor(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, actorKey{}, cliptext.Head(strings.Join(strings.Fields(name), " "), maxActor))
}

// ActorOf returns the name that [WithActor] has added to ctx, or "".
func ActorOf(ctx context.Context) string {
	name, _ := ctx.Value(actorKey{}).(string)
	return name
}
