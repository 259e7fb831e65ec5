package etcd

import (
	"context"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// storesOpened counts the stores that open has returned.
var storesOpened atomic.Int64

// open opens a store that is closed when the test ends. Each store gets the next mark key, because
// two random ones could be the same; see numMarks.
func open(t *testing.T, url string) *Store {
	t.Helper()
	s, err := tryOpen(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	s.tracker.slot = int(storesOpened.Add(1) % numMarks)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// using returns the cluster member that the store currently uses.
func using(t *testing.T, s *Store, e *etcdtest.Cluster) *etcdtest.Member {
	t.Helper()
	addr := s.memberOrder()[0].addr
	for _, m := range e.Members {
		if m.Addr == addr {
			return m
		}
	}
	t.Fatalf("no member is at %s", addr)
	return nil
}

// put writes a key through Store.change.
func put(ctx context.Context, s *Store, key, value string) error {
	return s.change(ctx, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Put(ctx, s.keys.record(key), value)
		return err
	})
}

// get reads a key through Store.read. It returns "" if the key does not exist.
func get(ctx context.Context, s *Store, key string) (value string, err error) {
	err = s.read(ctx, func(ctx context.Context, c *clientv3.Client) error {
		r, err := c.Get(ctx, s.keys.record(key))
		if err == nil && len(r.Kvs) == 1 {
			value = string(r.Kvs[0].GetValue())
		}
		return err
	})
	return value, err
}

// stored reads a key with a direct client.
func stored(t *testing.T, c *clientv3.Client, s *Store, key string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitfor.Limit)
	defer cancel()
	r, err := c.Get(ctx, s.keys.record(key))
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Kvs) == 0 {
		return ""
	}
	return string(r.Kvs[0].GetValue())
}
