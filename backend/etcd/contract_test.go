package etcd

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend/backendtest"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

func TestContract(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, places(t, etcdtest.Options{NoFsync: true}))
}

// TestRelease_ContractMembers runs the store contract on three members, with each client using a random
// member.
func TestRelease_ContractMembers(t *testing.T) {
	t.Parallel()
	backendtest.Run(t, places(t, etcdtest.Options{NoFsync: true, Members: 3, Steady: true}))
}

// places returns the store factory for the contract suite. The stores log in as the
// least-privileged user from docs/operations/etcd.md. All cases share one cluster, and each has its
// own key prefix. Emptying a store deletes the keys with that prefix.
func places(t *testing.T, o etcdtest.Options) func(*testing.T) backendtest.Place {
	t.Helper()
	o.Args = append(o.Args, "--bcrypt-cost", "4")
	e := etcdtest.Start(t, o)
	e.Users("secret", pod())
	c := e.Client(t)
	var count atomic.Int64
	return func(*testing.T) backendtest.Place {
		prefix := fmt.Sprintf("belfry/place%d", count.Add(1))
		return backendtest.Place{
			Connect: func(ctx context.Context) (core.Store, error) {
				return tryOpen(ctx, as("pod:one", e.URL("prefix="+prefix)))
			},
			Empty: func(ctx context.Context) error {
				_, err := c.Delete(ctx, prefix+"/", clientv3.WithPrefix())
				return err
			},
			NoClock: true,
		}
	}
}
