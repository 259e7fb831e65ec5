// Package topic lets a watcher receive only a part of the change notifications. The filter is in the
// context of Store.Watch, so it also passes through stores that wrap other stores.
package topic

import (
	"context"
	"iter"
)

// Count is the number of topics, which are numbered from 1. A change with topic 0 concerns every watcher.
const Count = 64

// A Set has a bit for each topic.
type Set uint64

// All contains every topic.
const All = ^Set(0)

// Valid reports whether n is a topic. A backend treats every other number like 0.
func Valid(n int) bool { return n >= 1 && n <= Count }

// With returns the set with a further topic.
func (s Set) With(n int) Set { return s | 1<<(n-1) }

// Wants reports whether a watcher of the set must receive a change with topic n.
func (s Set) Wants(n int) bool { return !Valid(n) || s.With(n) == s }

// Topics yields the members of the set.
func (s Set) Topics() iter.Seq[int] {
	return func(yield func(int) bool) {
		for n := 1; n <= Count; n++ {
			if s.Wants(n) && !yield(n) {
				return
			}
		}
	}
}

type key struct{}

// WithFilter returns the context for a watcher that needs neither other topics nor the changes of
// sessions. A backend may deliver them anyway.
func WithFilter(ctx context.Context, topics Set) context.Context {
	return context.WithValue(ctx, key{}, topics)
}

// Filter returns the topics of a watcher, and whether its context has a filter.
func Filter(ctx context.Context) (topics Set, filtered bool) {
	if topics, ok := ctx.Value(key{}).(Set); ok {
		return topics, true
	}
	return All, false
}
