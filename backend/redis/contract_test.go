package redis

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_ContractThroughSentinel runs the store contract through Redis Sentinel, with writes that wait
// for a replica.
func TestRelease_ContractThroughSentinel(t *testing.T) {
	t.Parallel()
	s := proctest.StartSteadySentinels(t, 1)
	contract(t, s.Primary, func(prefix string) string { return s.URL("confirm=replicas:1/10s&prefix=" + prefix) })
}

func TestContract(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	requireDeclaredKeys(t, r)
	contract(t, r, func(prefix string) string { return r.URL("prefix=" + prefix) })
}

// contract runs the store contract suite. All cases share one server, and each has its own key
// prefix. Emptying a store deletes the keys with that prefix.
func contract(t *testing.T, r *proctest.Redis, url func(prefix string) string) {
	t.Helper()
	var count atomic.Int64
	backendtest.Run(t, func(*testing.T) backendtest.Place {
		prefix := fmt.Sprintf("place%d", count.Add(1))
		return backendtest.Place{
			Connect: func(ctx context.Context) (core.Store, error) { return tryOpen(ctx, url(prefix)) },
			Empty:   func(ctx context.Context) error { return erase(ctx, r, prefix) },
		}
	})
}

// erase deletes all keys with the prefix from a server.
func erase(ctx context.Context, r *proctest.Redis, prefix string) error {
	c := goredis.NewClient(&goredis.Options{Addr: r.Addr, DisableIdentity: true, Protocol: 2, DialTimeout: waitfor.Limit, ReadTimeout: waitfor.Limit})
	defer c.Close()
	keys, err := c.Keys(ctx, prefix+":*").Result()
	if err != nil {
		return err
	}
	for _, k := range keys { // delete one at a time, because a command's keys must share a slot
		err = errors.Join(err, c.Del(ctx, k).Err())
	}
	return err
}
