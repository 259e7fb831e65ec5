package etcd

import (
	"context"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// sessionWatchRetryDelay is the delay before a failed session watch is restarted.
const sessionWatchRetryDelay = 500 * time.Millisecond

// sessionChange reports whether ev means that a session opened, ended or disappeared. Watchers
// receive these events as a Change with no key. It returns false for heartbeats.
func sessionChange(ev *clientv3.Event) bool {
	return ev.GetType() == clientv3.EventTypeDelete || ev.IsCreate()
}

// sessionHints starts the session watch if necessary and subscribes to it. See
// [sessionWatch.subscribe].
func (s *Store) sessionHints(ctx context.Context) (hints <-chan struct{}, stop func()) {
	if _, filtered := storetype.TopicsOf(ctx); filtered {
		return nil, s.leases.watched.addFilteredWatcher()
	}
	hints, stop = s.leases.watched.subscribe()
	s.startSessionWatch(ctx)
	return hints, stop
}

// startSessionWatch starts watching the session keys on its first call. The watch runs until Close,
// but pauses while it is not needed.
func (s *Store) startSessionWatch(ctx context.Context) {
	s.leases.watched.noteUse()
	s.leases.watched.once.Do(func() {
		ctx := context.WithoutCancel(ctx)
		s.leases.begin(func() {
			for s.ended(ctx) == nil {
				if s.leases.watched.needed() {
					s.watchSessions(ctx)
				}
				ctxtime.SleepOrWake(ctx, sessionWatchRetryDelay, s.done)
			}
		})
	})
}

// watchSessions records session events until the watch fails, the store switches members, the
// store is closed or the watch is no longer needed.
func (s *Store) watchSessions(ctx context.Context) {
	ctx = sessionRequest(ctx)
	end := prefixEnd(s.keys.ended("")) // the only other key in this range is the format key, which is written once per epoch
	events, switched, stop, err := s.watch(ctx, s.keys.session(""), end, clientv3.WithCreatedNotify())
	if err != nil {
		return
	}
	defer stop()
	defer s.leases.watched.reset()
	for {
		select {
		case <-s.done:
			return
		case <-switched:
			return
		case res, ok := <-events:
			if !ok || res.Err() != nil || !s.leases.watched.needed() {
				return
			}
			s.handleSessionEvents(res, time.Now())
		}
	}
}

// handleSessionEvents processes one response from the session watch.
func (s *Store) handleSessionEvents(res clientv3.WatchResponse, at time.Time) {
	watched := &s.leases.watched
	if res.Created {
		watched.watchStarted(res.Header.GetRevision())
	}
	change := res.Created // events from before the watch started may have been missed
	for _, ev := range res.Events {
		change = change || sessionChange(ev)
		key := string(ev.GetKv().GetKey())
		if id, ok := strings.CutPrefix(key, s.keys.session("")); ok {
			watched.recordOpenEvent(id, ev, at)
		} else if id, ok := strings.CutPrefix(key, s.keys.ended("")); ok {
			watched.recordEndedEvent(id, ev, s.keys)
		}
	}
	if change {
		watched.notify()
	}
}
