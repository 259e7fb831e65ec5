package storetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A TopicWatcher records the topics of the notifications of new tasks.
type TopicWatcher struct {
	mu     sync.Mutex
	topics []int
}

// WatchTopics watches s until the test ends. ctx must end with the test.
func WatchTopics(ctx context.Context, t *testing.T, s core.Store) *TopicWatcher {
	t.Helper()
	w := &TopicWatcher{}
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	watching.Go(func() {
		_ = s.Watch(ctx, func(c core.Change) {
			stripe := core.StripeOf(c.Key, core.DefaultStripes)
			w.mu.Lock()
			defer w.mu.Unlock()
			w.topics = append(w.topics, core.TopicOf(&core.Op{Old: core.Record{Key: c.Key, Stripe: stripe}, New: core.Record{Queue: c.Queue, Due: c.Due}}))
		})
	})
	return w
}

// take returns the topics of the notifications since the previous call.
func (w *TopicWatcher) take() []int {
	w.mu.Lock()
	defer w.mu.Unlock()
	taken := w.topics
	w.topics = nil
	return taken
}

// Await writes tasks and other changes to s until the watcher has received each of the topics. It returns all
// topics that the watcher has received meanwhile.
func (w *TopicWatcher) Await(t *testing.T, s core.Store, topics ...int) (got []int) {
	t.Helper()
	client, err := core.New(s, nil)
	if err != nil {
		t.Fatal(err)
	}
	w.take()
	waitfor.Condition(t, fmt.Sprint("notifications with the topics ", topics), func() bool {
		for range 16 {
			if _, err := client.Enqueue(t.Context(), core.Task{Handler: "h"}); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := s.Apply(t.Context(), []core.Op{{Old: core.Record{Key: "message"}, Delete: true, Announce: true}}); err != nil {
			t.Fatal(err)
		}
		got = slices.Compact(slices.Sorted(slices.Values(append(got, w.take()...))))
		return !slices.ContainsFunc(topics, func(n int) bool { return !slices.Contains(got, n) })
	})
	return got
}

// Topics checks that a watcher with a filter receives only its topics and the changes without one,
// and that a watcher without a filter receives the others too. s must be empty.
func Topics(t *testing.T, s core.Store) {
	t.Helper()
	all := WatchTopics(t.Context(), t, s)
	all.Await(t, s, 0, 1, 3, 32)
	want := []int{0, 1, 2, 7}
	filtered := WatchTopics(storetype.WithTopics(t.Context(), storetype.TopicSet(0).With(1).With(2).With(7)), t, s)
	if got := filtered.Await(t, s, want...); !slices.Equal(got, want) {
		t.Errorf("got the topics %v, want %v", got, want)
	}
	all.Await(t, s, want...)
}
