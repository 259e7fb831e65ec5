// Package lastverified marks the context of an authentication that must not wait for the store. The
// engine then accepts only the tokens that it has verified earlier, and that have neither expired nor
// been seen revoked. Such a token may have been revoked since, so the mark is only for reading the
// metrics during an outage.
package lastverified

import "context"

type key struct{}

// With returns a copy of ctx that has the mark.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Is reports whether ctx has the mark.
func Is(ctx context.Context) bool { return ctx.Value(key{}) != nil }
