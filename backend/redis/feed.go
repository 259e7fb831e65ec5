package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	feedPing      = 3 * time.Second // idle time before a ping; the connection is dropped after twice this time
	feedPause     = 100 * time.Millisecond
	feedPauseLong = 2 * time.Second
)

// Watch implements [core.Store] using Redis Pub/Sub. For a write that has [storetype.Op.Announce] set,
// one Lua script atomically changes the record and publishes a notification. Watch misses any
// changes that happen while its subscription is disconnected.
func (s *Store) Watch(ctx context.Context, fn func(core.Change)) error {
	if err := s.begin(); err != nil {
		return fmt.Errorf("watch: %w", err)
	}
	defer s.calls.Done()
	outer := ctx
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.lifetime, cancel)()

	n := 0 // a cluster forwards messages to all nodes, so any node will do
	for failures := 0; ctx.Err() == nil; failures++ {
		v := s.current()
		pool := v.nodes[n%len(v.nodes)]
		heard, err := s.listen(ctx, pool, fn)
		if heard {
			failures = 0
		}
		if moved, ok := errors.AsType[*serverChangedError](err); ok {
			s.replaceNode(pool, moved.to)
			continue
		}
		n++
		ctxtime.Sleep(ctx, ctxtime.Delay(feedPause, feedPauseLong, failures))
	}
	if outer.Err() == nil {
		return fmt.Errorf("watch: %w", core.ErrClosed)
	}
	return nil
}

// listen passes changes to fn until the connection breaks or ctx is done. The result heard reports
// whether anything was received from the server.
func (s *Store) listen(ctx context.Context, pool *nodePool, fn func(core.Change)) (heard bool, err error) {
	ctx, cancel := subscriptionContext(ctx)
	defer cancel()
	sub := pool.client.Subscribe(ctx)
	closed := context.AfterFunc(ctx, func() { _ = sub.Close() }) // go-redis ignores ctx during a read
	defer func() {
		if closed() {
			_ = sub.Close()
		}
	}()
	if err := sub.Subscribe(ctx, s.layout.feed()); err != nil {
		return false, err
	}
	topics := topicSubscription{channels: s.layout.topicFeeds(ctx)}
	for silent := 0; ; {
		if err := topics.request(ctx, sub); err != nil {
			return heard, err
		}
		m, err := sub.ReceiveTimeout(ctx, feedPing)
		var network net.Error
		switch {
		case err == nil:
			silent, heard = 0, true
		case errors.As(err, &network) && network.Timeout() && silent == 0 && ctx.Err() == nil:
			silent++
			if err := sub.Ping(ctx); err != nil {
				return heard, err
			}
			continue
		case errorCode(err) == "NOPERM" && heard: // the ACL allows only the main channel
			topics.requested = false
			continue
		default:
			return heard, err
		}
		switch msg := m.(type) {
		case *goredis.Subscription:
			if msg.Count == 1 || msg.Count == 1+len(topics.channels) {
				core.ReportWatchGap(ctx)
			}
		case *goredis.Message:
			if c, ok := parseChange(msg.Payload); ok && ctx.Err() == nil {
				fn(c)
			}
		}
	}
}
