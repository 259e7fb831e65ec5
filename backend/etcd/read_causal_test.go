package etcd

import (
	"fmt"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// TestCausalReadsOfALaggingMember scripts a member's own copy, while the leader has revision 30. The
// client has seen revision 10 in a response.
func TestCausalReadsOfALaggingMember(t *testing.T) {
	t.Parallel()
	const cluster = 7
	for _, c := range []struct {
		name         string
		notified     int64
		own          *pb.ResponseHeader // nil if the member lacks the requested revision
		linearizable int64              // requests
	}{
		{"it has what the client has seen", 20, &pb.ResponseHeader{ClusterId: cluster, Revision: 20}, 0},
		{"it is behind a response", 0, &pb.ResponseHeader{ClusterId: cluster, Revision: 9}, 1},
		{"it is behind a notification", 20, &pb.ResponseHeader{ClusterId: cluster, Revision: 19}, 1},
		{"it lacks the requested revision", 0, nil, 1},
		{"it belongs to another cluster", 0, &pb.ResponseHeader{ClusterId: cluster + 1, Revision: 20}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := startFake(t, "3.6.0")
			s := open(t, "etcd://"+f.addr)
			var linearizable atomic.Int64
			f.header.Store(new(func(req *pb.TxnRequest) (*pb.ResponseHeader, error) {
				switch {
				case !req.GetSuccess()[0].GetRequestRange().GetSerializable():
					linearizable.Add(1)
					return &pb.ResponseHeader{ClusterId: cluster, Revision: 30}, nil
				case c.own == nil:
					return nil, rpctypes.ErrGRPCFutureRev
				}
				return c.own, nil
			}))
			s.tracker.observe(&pb.ResponseHeader{ClusterId: cluster, Revision: 10}, s.tracker.snapshot())
			s.tracker.recordNotification(c.notified)

			query := core.GetQuery{Keys: []string{"a"}}
			if _, err := s.Get(t.Context(), causal(query)); err != nil || linearizable.Load() != c.linearizable {
				t.Errorf("a causal read made %d linearizable requests, want %d: %v", linearizable.Load(), c.linearizable, err)
			}
			if _, err := s.Get(t.Context(), query); err != nil || linearizable.Load() != c.linearizable+1 {
				t.Errorf("an ordinary read made no linearizable request: %v", err)
			}
			if s.tracker.rollback != nil {
				t.Errorf("the lag counts as a rollback: %v", s.tracker.rollback)
			}
		})
	}
}

// TestCausalReadsFollowNotifications reads each announced record from the next member of a cluster.
func TestCausalReadsFollowNotifications(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{Members: 3, NoFsync: true})
	writer, reader := open(t, e.URL("")), open(t, e.URL(""))
	l := listenTo(t, reader)
	for round := range 3 {
		awaitChange(t, l, writer, fmt.Sprint("r", round, "-"))
		reader.switchMember(reader.memberOrder()[0])
		l.mu.Lock()
		var query core.GetQuery
		var newest uint64
		for key, change := range l.told {
			if key != "" {
				query.Keys, newest = append(query.Keys, key), max(newest, change.Version)
			}
		}
		l.mu.Unlock()

		if notified := reader.tracker.snapshot().notified; uint64(notified) < newest {
			t.Errorf("the store has recorded revision %d after announcing %d", notified, newest)
		}
		recs, err := reader.Get(t.Context(), causal(query))
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range recs {
			if r.Version == 0 {
				t.Errorf("the announced record %s is missing", r.Key)
			}
		}
	}
}

func causal(q core.GetQuery) core.GetQuery {
	q.Causal = true
	return q
}
