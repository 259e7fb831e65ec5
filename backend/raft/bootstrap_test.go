package raft

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/raft/internal/storage"
	"github.com/belfry-io/belfry/backend/raft/internal/testutil"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// TestBootstrapResumes starts members that crashed after saving the cluster ID but before Raft
// stored any state. The first host must still bootstrap the cluster, although the other member
// already knows its ID.
func TestBootstrapResumes(t *testing.T) {
	hosts := []string{"127.0.0.1:7946", "127.0.0.1:7947"}
	for _, n := range []int{1, 2} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			network := testutil.NewPipeNetwork()
			var all sync.WaitGroup
			for _, addr := range hosts[:n] {
				d := storage.NewMemory("at " + addr)
				if err := d.SetCluster("half"); err != nil {
					t.Fatal(err)
				}
				all.Go(func() {
					s, err := New(ctx, Settings{Hosts: hosts[:n], Listen: addr, Logger: discardLogger(), network: network, disk: d})
					if err != nil {
						t.Error(err)
						return
					}
					if got := d.Identity().Cluster; got != "half" {
						t.Errorf("the cluster is %q now", got)
					}
					time.Sleep(5 * time.Second)
					if err := s.Close(); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
		})
	}
}

// TestBootstrapResumesAfterFirstWrite starts a member that crashed after Raft had stored the term of
// the new cluster, but before it stored the configuration.
func TestBootstrapResumesAfterFirstWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newClusterOnDisk(t)
		d, err := storage.Open(c.settings(0).Dir, time.Minute, func(err error) { t.Error(err) }, discardLogger())
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(d.SetCluster("half"), d.StableStore().SetUint64([]byte("CurrentTerm"), 1), d.Close()); err != nil {
			t.Fatal(err)
		}
		write(t, c.start(0), "first")
	})
}
