package raft

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

func newAddresses() []string {
	return []string{"127.0.0.1:701", "127.0.0.1:702", "127.0.0.1:703", "127.0.0.1:704", "127.0.0.1:705"}
}

// startTogether starts some members at the same time, each at its entry in addrs. The host list has the
// first three addresses. A member that does not become ready within a minute has an error.
func (c *testCluster) startTogether(addrs []string, members ...int) (stores []*Store, errs []error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	stores, errs = make([]*Store, len(members)), make([]error, len(members))
	var starts sync.WaitGroup
	for at, i := range members {
		s := c.settings(i)
		s.Hosts, s.Listen, s.Advertise, s.Stay = addrs[:3], addrs[i], addrs[i], true
		starts.Go(func() { stores[at], errs[at] = New(ctx, s) })
	}
	starts.Wait()
	for _, s := range stores {
		if s != nil {
			c.t.Cleanup(func() { _ = s.Close() })
		}
	}
	return stores, errs
}

// stoppedCluster returns a cluster that has stopped after a write of the record "before".
func stoppedCluster(t *testing.T, voters int) *testCluster {
	t.Helper()
	c := startCluster(t, voters)
	c.awaitVoters(c.mem[0], voters, 0)
	write(t, c.mem[0], "before")
	for i := range c.mem {
		c.kill(i)
	}
	return c
}

func TestVotersMoveTogether(t *testing.T) {
	t.Parallel()
	fresh := func([]string) []string { return newAddresses() }
	for name, tc := range map[string]struct {
		voters    int
		addresses func(old []string) []string
		started   []int
	}{
		"all":                    {3, fresh, []int{0, 1, 2}},
		"a majority":             {3, fresh, []int{1, 2}},
		"more than the URL has":  {5, fresh, []int{0, 1, 2, 3, 4}},
		"to each other's places": {3, func(old []string) []string { return []string{old[1], old[2], old[0]} }, []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := stoppedCluster(t, tc.voters)
				stores, errs := c.startTogether(tc.addresses(c.hosts), tc.started...)
				if err := errors.Join(errs...); err != nil {
					t.Fatal(err)
				}
				write(t, stores[0], "after")
				c.awaitVoters(stores[0], tc.voters, 0)
				time.Sleep(5 * time.Second)
				for _, s := range stores {
					recs, err := s.Get(t.Context(), core.GetQuery{Keys: []string{"before", "after"}})
					if err != nil || recs[0].Version == 0 || recs[1].Version == 0 {
						t.Errorf("the member at %s has the records %+v, %v", s.Addr(), recs, err)
					}
					if moved := s.node.moved.Load(); !s.node.inConfiguration() || moved != nil && len(*moved) > 0 {
						t.Errorf("the member at %s has the configuration %v, and redirects %v", s.Addr(), s.node.servers(), moved)
					}
				}
			})
		})
	}
}

// The old addresses refuse connections, but the error must not attribute that to the listed hosts.
func TestMovedMinorityWaitsForALeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := stoppedCluster(t, 5)
		_, errs := c.startTogether([]string{"127.0.0.1:701", "127.0.0.1:702", "127.0.0.1:702"}, 0, 1)
		for _, err := range errs {
			if !errors.Is(err, errAwaitingLeader) || errors.Is(err, syscall.ECONNREFUSED) || strings.Contains(err.Error(), c.hosts[2]) {
				t.Errorf("two of five voters: %v", err)
			}
		}
	})
}

// Copies of all directories start at new addresses while a majority of the originals runs. The copy of
// the stopped member has moved as far as anyone can tell, and would give any other copy a majority.
func TestHeavy_CopiesFormNoSecondCluster(t *testing.T) {
	t.Parallel()
	for name, originals := range map[string][]int{"all originals": {0, 1, 2}, "two originals": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			copiesDir := t.TempDir()
			bubble.Test(t, func(t *testing.T) {
				c := newClusterOnDisk(t).grow(3)
				c.awaitVoters(c.mem[0], 3, 0)
				for i := range c.mem {
					c.kill(i)
				}
				if err := os.CopyFS(copiesDir, os.DirFS(c.dir)); err != nil {
					t.Fatal(err)
				}
				running, errs := c.startTogether(c.hosts, originals...)
				if err := errors.Join(errs...); err != nil {
					t.Fatal(err)
				}
				write(t, running[0], "only in the originals")

				c.dir = copiesDir
				copies, errs := c.startTogether(newAddresses(), 0, 1, 2)
				for _, i := range originals {
					if errs[i] == nil || !strings.Contains(errs[i].Error(), "was copied") {
						t.Errorf("the copy of the running member %d: %v", i, errs[i])
					}
				}
				if joined := copies[2]; joined != nil {
					recs, err := joined.Get(t.Context(), core.GetQuery{Keys: []string{"only in the originals"}})
					if err != nil || recs[0].Version == 0 {
						t.Errorf("the copy of the stopped member is in another cluster: %+v, %v", recs, err)
					}
				}
			})
		})
	}
}
