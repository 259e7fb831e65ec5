package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// readCausal is like readLinearizable for a caller that needs no later revision than this client has
// seen. It reads the member's own copy (a serializable read), which saves a round of messages
// between the members. If the member is behind, it repeats the read as a linearizable one.
func (s *Store) readCausal(ctx context.Context, keys [][]byte, revision int64) ([]*pb.ResponseOp, error) {
	known := s.tracker.snapshot()
	var resp *pb.TxnResponse
	err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		resp, err = sendTxn(ctx, c, &pb.TxnRequest{Success: keyReads(keys, revision, true)})
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrFutureRev) {
		return nil, err
	}
	if h := resp.GetHeader(); err == nil && h.GetClusterId() == known.cluster && h.GetRevision() >= max(known.maxRevision, known.notified) {
		s.tracker.observe(h, known)
		return resp.GetResponses(), nil
	}
	return s.readLinearizable(ctx, keys, revision)
}

// readLinearizable reads keys in one transaction. A revision of 0 means the latest.
func (s *Store) readLinearizable(ctx context.Context, keys [][]byte, revision int64) ([]*pb.ResponseOp, error) {
	answers, _, err := s.readOps(ctx, keyReads(keys, revision, false))
	return answers, err
}

func keyReads(keys [][]byte, revision int64, serializable bool) []*pb.RequestOp {
	ops := make([]*pb.RequestOp, len(keys))
	for i, key := range keys {
		ops[i] = rangeOp(&pb.RangeRequest{Key: key, Revision: revision, Serializable: serializable})
	}
	return ops
}

// recordNotification records that a watch has delivered a change with the given revision.
func (l *epochTracker) recordNotification(revision int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.notified = max(l.current.notified, revision)
}
