package redis

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

func TestLocksUnderFaults(t *testing.T) {
	t.Parallel()
	store := open(t, "redis://"+proctest.StartRedis(t).Addr)
	storetest.LockTrial{Store: store, Seed: 1, Duration: 6 * time.Second}.Run(t)
}
