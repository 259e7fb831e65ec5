// Package readonly marks the context of a command that only reads. The engine and the stores then
// omit the writes that a read can otherwise cause, such as initializing an empty store or deleting
// expired sessions.
package readonly

import "context"

type key struct{}

// With returns a copy of ctx that is marked as read-only.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether ctx is marked as read-only.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
