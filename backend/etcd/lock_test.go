package etcd

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

func TestLocksUnderFaults(t *testing.T) {
	t.Parallel()
	store := open(t, etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL(""))
	storetest.LockTrial{Store: store, Seed: 1, Duration: 6 * time.Second}.Run(t)
}
