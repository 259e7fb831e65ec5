package etcd

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/backend/internal/storetest"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

func TestHeartbeatWithExhaustedStreams(t *testing.T) {
	t.Parallel()
	const streams = 8
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true, Args: []string{"--max-concurrent-streams", fmt.Sprint(streams)}})
	s := open(t, e.URL(""))
	c, err := s.members[0].client(recordConn)
	if err != nil {
		t.Fatal(err)
	}
	for range streams {
		if _, err := pb.NewWatchClient(c.ActiveConnection()).Watch(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	storetest.Heartbeat(t, s)
}
