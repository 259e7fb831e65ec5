package redis

import (
	"testing"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestHeartbeatWithExhaustedPool(t *testing.T) {
	t.Parallel()
	heartbeatWithExhaustedPool(t, open(t, proctest.StartRedis(t).URL("pool_size=1")))
}

func TestRelease_ClusterHeartbeatWithExhaustedPool(t *testing.T) {
	t.Parallel()
	heartbeatWithExhaustedPool(t, open(t, proctest.StartCluster(t).URL("pool_size=1")))
}

// heartbeatWithExhaustedPool holds the only ordinary connection to each node during a heartbeat.
func heartbeatWithExhaustedPool(t *testing.T, s *Store) {
	t.Helper()
	for _, n := range s.current().nodes {
		held := n.client.Conn()
		t.Cleanup(func() { _ = held.Close() })
		if err := held.Ping(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
	storetest.Heartbeat(t, s)
}
