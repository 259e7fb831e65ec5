package raft

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/backend/raft/internal/codec"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// The blocked reads wait for a log index that is never reached, and each holds a connection.
func TestHeartbeatWithBlockedReads(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startCluster(t, 1).client()
		r, _ := s.impl.(*remoteClient)
		var reads sync.WaitGroup
		defer reads.Wait()
		var finished atomic.Int32
		for range 200 {
			reads.Go(func() {
				_, _ = readAt(t.Context(), r, r.settings.Hosts[0], pathGet, invalidatedIndex, codec.AppendGetQuery(nil, core.GetQuery{}))
				finished.Add(1)
			})
			synctest.Wait() // the simulated listener has a short accept queue
		}
		time.Sleep(time.Millisecond)
		storetest.Heartbeat(t, s)
		if n := finished.Load(); n > 0 {
			t.Errorf("%d blocked reads finished before the heartbeat", n)
		}
	})
}
