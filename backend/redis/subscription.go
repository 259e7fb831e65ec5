package redis

import (
	"context"
	"net"

	goredis "github.com/redis/go-redis/v9"
)

// subscriptionKey is the key of the context that limits the lifetime of a subscription.
type subscriptionKey struct{}

// subscriptionContext returns the context for one Pub/Sub subscription. Its connections are closed
// when the context ends, provided that the client has a [subscriptionDialer].
//
// Closing the subscription or its client is not enough. go-redis does not close a Pub/Sub
// connection during its handshake, so an unresponsive server would block the caller until the
// timeout.
func subscriptionContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	return context.WithValue(ctx, subscriptionKey{}, ctx), cancel
}

// subscriptionDialer returns the dialer of o, extended to support [subscriptionContext].
func subscriptionDialer(o *goredis.Options) dialer {
	dial := dialerOf(o)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if lifetime, ok := ctx.Value(subscriptionKey{}).(context.Context); ok && err == nil {
			context.AfterFunc(lifetime, func() { _ = c.Close() })
		}
		return c, err
	}
}
