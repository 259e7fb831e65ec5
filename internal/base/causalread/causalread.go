// Package causalread marks the context of a read that needs only causal consistency: it must reflect
// every commit that its client has seen in a response or a change notification, but no later one. A
// store may serve such a read from a replica without contacting its leader.
package causalread

import "context"

type key struct{}

// With returns a copy of ctx that is marked as a causal read.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether ctx is marked as a causal read.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
