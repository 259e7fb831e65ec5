package redis

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// sentinelPollInterval is how often the client polls a silent sentinel for the primary's address,
// in case a notification was missed.
const sentinelPollInterval = 2 * time.Second

// followSentinels watches the sentinels for failovers until the store is closed. The client cannot
// rely on the old primary to report a failover. If that server is only partitioned from the
// sentinels, it keeps accepting writes that are later discarded.
func (s *Store) followSentinels(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(ctx, s.calls.Done)
	context.AfterFunc(s.lifetime, cancel)
	for n := range s.settings.Sentinel.Addresses {
		s.calls.Go(func() {
			for ctx.Err() == nil {
				s.followSentinel(ctx, n)
				ctxtime.Sleep(ctx, sentinelPollInterval)
			}
		})
	}
}

// followSentinel handles failover notifications from sentinel n until the connection breaks.
func (s *Store) followSentinel(ctx context.Context, n int) {
	sentinels := s.settings.Sentinel
	c := sentinels.client(sentinels.Addresses[n], s.settings.clientOptions())
	subscription, cancel := subscriptionContext(ctx)
	defer cancel()
	sub := c.Subscribe(subscription, "+switch-master")
	closed := context.AfterFunc(ctx, func() { _ = errors.Join(sub.Close(), c.Close()) }) // go-redis ignores ctx during a read
	defer func() {
		if closed() {
			_ = errors.Join(sub.Close(), c.Close())
		}
	}()
	for ctx.Err() == nil {
		m, err := sub.ReceiveTimeout(subscription, sentinelPollInterval)
		var network net.Error
		switch {
		case err == nil:
			if msg, ok := m.(*goredis.Message); ok {
				// The payload is "name old-host old-port new-host new-port".
				if f := strings.Fields(msg.Payload); len(f) == 5 && f[0] == sentinels.Master {
					s.dropPrimary(net.JoinHostPort(f[1], f[2]))
				}
			}
			continue
		case errorCode(err) == "NOPERM": // the user may poll but not subscribe
			ctxtime.Sleep(ctx, sentinelPollInterval)
		case !errors.As(err, &network) || !network.Timeout():
			return
		}
		addr, err := sentinels.ask(ctx, c)
		if err != nil {
			return
		}
		if former, ok := sentinels.recordVote(n, addr); ok {
			s.dropPrimary(former)
		}
	}
}

// dropPrimary closes the connections to a former primary. Writes in flight on them become
// uncertain. The next connection identifies the new primary.
func (s *Store) dropPrimary(former string) {
	sentinels := s.settings.Sentinel
	if at := sentinels.dialled.Load(); at == nil || *at != former || !sentinels.dialled.CompareAndSwap(at, nil) {
		return
	}
	sentinels.replaced.Store(&former)
	s.replaceNode(s.current().nodes[0], server{})
}

// recordVote records the primary that sentinel n reports. If a majority of the sentinels agree on a
// primary other than the connected one, it returns the connected address and true. A majority is
// required because a single sentinel may be partitioned.
func (s *Sentinel) recordVote(n int, primary string) (former string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.votes == nil {
		s.votes = make([]string, len(s.Addresses))
	}
	s.votes[n] = primary
	votes := 0
	for _, v := range s.votes {
		if v == primary {
			votes++
		}
	}
	at := s.dialled.Load()
	if at == nil || *at == primary || 2*votes <= len(s.votes) {
		return "", false
	}
	return *at, true
}

// wasReplaced reports whether addr is the primary that was replaced in the last failover.
func (s *Sentinel) wasReplaced(addr string) bool {
	former := s.replaced.Load()
	return former != nil && *former == addr
}
