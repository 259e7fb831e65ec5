package finder

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// watchSetup is the time allowed for a watch to subscribe. Not every Store reports when it has.
const watchSetup = 200 * time.Millisecond

// watchOverlap is how long a watch continues after its successor has started.
const watchOverlap = time.Second

// watch receives change notifications from the store until ctx ends. It starts a new watch whenever
// the filter changes. The watches overlap, so the pod can receive a notification twice.
func (f *Finder) watch(ctx context.Context) {
	var watches sync.WaitGroup
	defer watches.Wait()
	var filter, needed watchFilter
	for ctx.Err() == nil {
		watching, stop := context.WithCancel(filter.apply(ctx))
		watches.Go(func() { f.subscribe(watching) })
		filter, needed = f.nextFilter(ctx, filter, needed)
		watches.Go(func() {
			ctxtime.Sleep(ctx, watchOverlap)
			stop()
		})
	}
}

// subscribe runs one watch. It rereads the sessions once the watch has subscribed, because no
// notification arrives for a pod that joined just before. Pods with different views of the membership
// can leave a stripe unassigned until the next heartbeat.
func (f *Finder) subscribe(ctx context.Context) {
	var reported atomic.Bool
	ctx = storetype.OnWatchGap(ctx, func() {
		reported.Store(true)
		f.NoteGap()
		f.Filter.Invalidate() // a hold may have begun or ended
	})
	for ctx.Err() == nil {
		reported.Store(false)
		reread := time.AfterFunc(watchSetup, func() {
			f.Sessions.Refresh()
			if !reported.Load() {
				storetype.WatchGapOf(ctx)()
			}
		})
		err := f.Client.Store.Watch(ctx, f.noteChange)
		reread.Stop()
		if err != nil {
			f.Monitor.Failed(err)
			ctxtime.Sleep(ctx, time.Second)
		}
	}
}

// noteChange passes a notification on, unless it concerns only the sessions.
func (f *Finder) noteChange(c storetype.Change) {
	switch {
	case c.Key == "" && f.view.Load().Large(): // the next roster announces the changed session
	case c.Key == "", c.Key == keyspace.RosterKey:
		f.Sessions.Refresh()
	default:
		f.OnChange(c)
	}
}

// A watchFilter selects the notifications that a pod receives (R57). The zero value selects all.
type watchFilter struct {
	active bool
	topics storetype.TopicSet
}

func (w watchFilter) apply(ctx context.Context) context.Context {
	if !w.active {
		return ctx
	}
	return storetype.WithTopics(ctx, w.topics)
}

// filterSettling is how long the pod's shares must stay the same before it drops surplus topics.
const filterSettling = 5 * time.Second

// nextFilter waits until the current filter must be replaced. needed is the latest filter that the event
// loop has requested.
func (f *Finder) nextFilter(ctx context.Context, current, needed watchFilter) (next, nowNeeded watchFilter) {
	for current.active == needed.active && needed.topics&^current.topics == 0 {
		var settled <-chan time.Time
		if needed != current {
			settled = time.After(filterSettling)
		}
		select {
		case needed = <-f.topics:
		case <-settled:
			return needed, needed
		case <-ctx.Done():
			return needed, needed
		}
	}
	next = needed
	if needed.active {
		next.topics |= current.topics
	}
	return next, needed
}

// SetTopics makes the watch follow the pod's shares of the lanes. A pod of a small fleet watches everything,
// and does not call topics. Only the event loop may call SetTopics.
func (f *Finder) SetTopics(topics func() storetype.TopicSet) {
	var filter watchFilter
	if f.view.Load().Large() {
		filter = watchFilter{active: true, topics: topics()}
	}
	select {
	case <-f.topics: // outdated
	default:
	}
	f.topics <- filter
}
