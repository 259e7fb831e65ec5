package authz

import (
	"context"
	"strings"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

type actorKey struct{}

// maxActor is the length to which an actor's name is truncated.
const maxActor = 100 // bytes

// WithActor returns a copy of ctx that carries the name for the audit log.
func WithActor(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, actorKey{}, textutil.Head(strings.Join(strings.Fields(name), " "), maxActor))
}

// ActorOf returns the name that [WithActor] has added to ctx, or "".
func ActorOf(ctx context.Context) string {
	name, _ := ctx.Value(actorKey{}).(string)
	return name
}
