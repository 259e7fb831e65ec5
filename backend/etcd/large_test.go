package etcd

import (
	"testing"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

func TestRelease_LargeBatch(t *testing.T) {
	t.Parallel()
	storetest.LargeBatch(t, open(t, etcdtest.Start(t, etcdtest.Options{NoFsync: true}).URL("")))
}
