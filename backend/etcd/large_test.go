package etcd

import (
	"testing"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// The server derives its request timeout from the election timeout, and the default is too short for
// 70 MiB on a busy machine.
func TestRelease_LargeBatch(t *testing.T) {
	t.Parallel()
	server := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--election-timeout", "20000"}})
	storetest.LargeBatch(t, open(t, server.URL("")))
}
