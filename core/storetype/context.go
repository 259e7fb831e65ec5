package storetype

import "context"

// The methods Watch, Apply and Sessions of core.Store have no query, so their context carries these
// options. A backend may ignore them.

type (
	topicsKey   struct{}
	watchGapKey struct{}
	readOnlyKey struct{}
)

// WithTopics returns the context for a watcher that needs neither other topics nor the changes of
// sessions. A backend may deliver them anyway.
func WithTopics(ctx context.Context, topics TopicSet) context.Context {
	return context.WithValue(ctx, topicsKey{}, topics)
}

// TopicsOf returns the topics of a watcher, and whether its context has a filter.
func TopicsOf(ctx context.Context) (topics TopicSet, filtered bool) {
	if topics, ok := ctx.Value(topicsKey{}).(TopicSet); ok {
		return topics, true
	}
	return AllTopics, false
}

// OnWatchGap returns a copy of ctx for which core.ReportWatchGap calls fn. Any goroutine may call fn, and
// fn must not block.
func OnWatchGap(ctx context.Context, fn func()) context.Context {
	return context.WithValue(ctx, watchGapKey{}, fn)
}

// WatchGapOf returns the function that [OnWatchGap] has added to ctx, or one that does nothing.
func WatchGapOf(ctx context.Context) func() {
	if fn, ok := ctx.Value(watchGapKey{}).(func()); ok {
		return fn
	}
	return func() {}
}

// WithReadOnly returns the context for a command that only reads. The engine and the stores then omit the
// writes that a read can otherwise cause, such as initializing an empty store or deleting expired sessions.
func WithReadOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOnlyKey{}, true)
}

// IsReadOnly reports whether ctx comes from [WithReadOnly].
func IsReadOnly(ctx context.Context) bool { return ctx.Value(readOnlyKey{}) != nil }
