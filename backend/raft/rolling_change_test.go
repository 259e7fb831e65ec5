package raft

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// rollUnderWrites stops each member in turn and calls restart for it, while client writes records
// whose keys start with prefix. No write may be refused, wait for a quorum or get lost.
func (c *testCluster) rollUnderWrites(client *Store, prefix string, restart func(member int)) {
	c.t.Helper()
	var keys []string
	var written atomic.Int64
	awaitWrites := func(n int64) {
		n += written.Load()
		waitfor.Condition(c.t, "the client keeps writing", func() bool { return written.Load() >= n })
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancel(c.t.Context())
	defer stop()
	writer.Go(func() {
		for i := 0; ctxtime.Sleep(ctx, 100*time.Millisecond); i++ {
			key := fmt.Sprint(prefix, i)
			err := createOnce(c.t, client, 2*time.Second, key)
			if errors.Is(err, core.ErrUncertain) { // the member stopped during the request
				err = createOnce(c.t, client, 2*time.Second, key)
			}
			if err != nil && !errors.Is(err, core.ErrConflict) {
				c.t.Errorf("the write of %s failed: %v", key, err)
				return
			}
			keys = append(keys, key)
			written.Add(1)
		}
	})
	for i := range c.mem {
		if err := c.mem[i].Close(); err != nil {
			c.t.Fatal(err)
		}
		awaitWrites(10)
		restart(i)
		awaitWrites(20)
	}
	stop()
	writer.Wait()
	assertHasKeys(c.t, client, keys...)
	c.awaitVoters(client, len(c.mem), 0)
	assertSameDigests(c.t, client, len(c.mem))
}

// TestRelease_SecretRotation follows docs/operations/raft.md. Deriving its keys is slow with the race detector.
func TestRelease_SecretRotation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, next := strings.Repeat("o", minSecretLen), strings.Repeat("n", minSecretLen)
		c := newCluster(t)
		c.base.Stay, c.base.Secret = true, old
		c.awaitVoters(c.grow(3).mem[0], 3, 0)
		clientWith := func(secret string) *Store {
			s := c.clientSettings()
			s.Secret = secret
			return c.open(s)
		}

		oldClient := clientWith(old)
		c.base.SecondSecret = next
		c.rollUnderWrites(oldClient, "both", c.restart)

		c.base.Secret, c.base.SecondSecret = next, ""
		c.rollUnderWrites(clientWith(next), "new", c.restart)

		if err := createOnce(t, oldClient, time.Minute, "late"); !errors.Is(err, core.ErrRefused) {
			t.Errorf("a write with the old secret returned %v, want a refusal", err)
		}
	})
}

// An aliasNetwork resolves localhost, so that each member has two names, as a pod in Kubernetes does.
type aliasNetwork struct{ transport.Network }

func (n aliasNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return n.Network.Dial(ctx, strings.Replace(addr, "localhost", "127.0.0.1", 1))
}

// renamed returns the settings with which member i advertises its other name.
func (c *testCluster) renamed(i int) Settings {
	s := c.settings(i)
	s.Hosts = nil
	for _, host := range c.hosts {
		s.Hosts = append(s.Hosts, strings.Replace(host, "127.0.0.1", "localhost", 1))
	}
	s.Listen, s.Advertise = c.hosts[i], s.Hosts[i]
	return s
}

// renameAtOnce restarts all members together, so that one is elected under its old name.
func (c *testCluster) renameAtOnce() {
	for i := range c.mem {
		c.kill(i)
	}
	var started sync.WaitGroup
	for i := range c.mem {
		started.Go(func() { c.mem[i] = c.open(c.renamed(i)) })
	}
	started.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func (c *testCluster) renameInTurn() {
	c.rollUnderWrites(c.client(), "key", func(i int) { c.mem[i] = c.open(c.renamed(i)) })
}

func TestMembersAdvertiseAnotherName(t *testing.T) {
	for name, test := range map[string]struct {
		members int
		rename  func(*testCluster)
	}{
		"in turn":     {3, (*testCluster).renameInTurn},
		"all at once": {3, (*testCluster).renameAtOnce},
		"sole voter":  {1, (*testCluster).renameAtOnce},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.network, c.base.Stay = aliasNetwork{c.network}, true
				c.awaitVoters(c.grow(test.members).mem[0], test.members, 0)
				write(t, c.mem[0], "before")

				test.rename(c)
				c.awaitVoters(c.mem[0], test.members, 0)
				waitfor.Condition(t, "the configuration has only the new names", func() bool {
					return strings.Count(fmt.Sprint(c.mem[0].node.servers()), "@localhost:") == test.members
				})
				write(t, c.client(), "after")
				assertHasKeys(t, c.mem[0], "before", "after")
			})
		})
	}
}
