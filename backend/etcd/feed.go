package etcd

import (
	"context"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	backlog   = 1024            // changes buffered for a slow watcher; further changes are dropped
	feedPing  = 3 * time.Second // idle time after which the watch checks that the member responds
	feedPause = 200 * time.Millisecond
)

// Watch implements [core.Store]. It calls fn for each new write whose [storetype.Op.Announce] field is
// true.
//
// Watch restarts the underlying etcd watch in these cases:
//   - The connection breaks.
//   - The store switches to another etcd member.
//   - A compaction removes events before Watch has received them.
//
// Watch keeps reading events even while fn is blocked, so that unread events do not pile up in the
// etcd client's memory.
func (s *Store) Watch(ctx context.Context, fn func(core.Change)) error {
	if err := s.begin(); err != nil {
		return fmt.Errorf("watch: %w", err)
	}
	defer s.calls.Done()
	sessions, stop := s.sessionHints(ctx)
	defer stop()
	call, cancel := context.WithCancel(ctx)
	changes, ended := make(chan core.Change, backlog), make(chan struct{})
	go func() {
		defer close(ended)
		s.watchLoop(call, changes)
	}()
	defer func() { cancel(); <-ended }()
	for {
		var c core.Change // a Change with no key signals a session change
		select {
		case <-ctx.Done():
			return nil
		case <-s.done:
			return fmt.Errorf("watch: %w", core.ErrClosed)
		case c = <-changes:
		case <-sessions:
		}
		if ctx.Err() == nil {
			fn(c)
		}
	}
}

// watchLoop restarts the watch whenever it ends or fails, until ctx is done.
func (s *Store) watchLoop(ctx context.Context, changes chan<- core.Change) {
	for ctx.Err() == nil {
		s.watchOnce(ctx, changes)
		ctxtime.SleepOrWake(ctx, feedPause, s.done)
	}
}

// watchOnce sends announced changes to the channel until the watch fails or the store switches
// members.
func (s *Store) watchOnce(ctx context.Context, changes chan<- core.Change) {
	events, switched, stop, err := s.watchAnnouncements(ctx)
	if err != nil {
		return
	}
	defer stop()
	core.ReportWatchGap(ctx)
	ping := time.NewTicker(feedPing)
	defer ping.Stop()
	silent := true
	for {
		select {
		case <-ctx.Done():
			return
		case <-switched:
			return
		case news := <-events:
			if news.Err() != nil || len(news.Events) == 0 { // the watch failed, or its channel was closed
				return
			}
			for _, ev := range news.Events {
				s.tracker.recordNotification(ev.GetKv().GetModRevision())
				forwardChange(ctx, ev, changes)
			}
			silent = false
		case <-ping.C:
			if silent { // detect a member that has stopped responding
				if _, _, err := s.readOps(ctx, []*pb.RequestOp{getOp(s.keys.epoch())}); err != nil {
					return
				}
			}
			silent = true
		}
	}
}

// forwardChange sends one announcement to changes, or drops it if the channel is full. It skips
// malformed values, which belfry did not write.
func forwardChange(ctx context.Context, ev *clientv3.Event, changes chan<- core.Change) {
	c, ok := decodeChange(ev.GetKv().GetModRevision(), ev.GetKv().GetValue())
	if !ok {
		return
	}
	select {
	case changes <- c:
	default:
		core.ReportWatchGap(ctx)
	}
}
