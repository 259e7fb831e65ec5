// Package watchgap lets a backend report that a watch may have missed changes. The callback is in
// the context of Store.Watch, so it also passes through stores that wrap other stores.
package watchgap

import "context"

type key struct{}

// WithCallback returns a copy of ctx for which Report calls fn. Any goroutine may call fn, and fn
// must not block.
func WithCallback(ctx context.Context, fn func()) context.Context {
	return context.WithValue(ctx, key{}, fn)
}

// Report calls the callback of ctx, if it has one. A backend calls Report when it has dropped a
// change, and each time it has subscribed to a server.
func Report(ctx context.Context) {
	if fn, ok := ctx.Value(key{}).(func()); ok {
		fn()
	}
}
