package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// readCausal is like readOps for range requests that need no later revision than this client has
// seen. It reads the member's own copy (a serializable read), which saves a round of messages
// between the members. If the member is behind, it repeats the read as a linearizable one.
func (s *Store) readCausal(ctx context.Context, ops []*pb.RequestOp) ([]*pb.ResponseOp, *pb.ResponseHeader, error) {
	known := s.tracker.snapshot()
	for _, op := range ops {
		op.GetRequestRange().Serializable = true
	}
	var resp *pb.TxnResponse
	err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		resp, err = sendTxn(ctx, c, &pb.TxnRequest{Success: ops})
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrFutureRev) {
		return nil, nil, err
	}
	if h := resp.GetHeader(); err == nil && h.GetClusterId() == known.cluster && h.GetRevision() >= max(known.maxRevision, known.notified) {
		s.tracker.observe(h, known)
		return resp.GetResponses(), h, nil
	}

	for _, op := range ops {
		op.GetRequestRange().Serializable = false
	}
	return s.readOps(ctx, ops)
}

// recordNotification records that a watch has delivered a change with the given revision.
func (l *epochTracker) recordNotification(revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.notified = max(l.current.notified, revision)
}
