package etcd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
)

var _ core.IncidentRewriter = (*Store)(nil)

// rewritesPerTxn keeps a transaction well below etcd's default limits on its size and its operations.
const rewritesPerTxn = 16

// RewriteIncidents implements [core.IncidentRewriter].
func (s *Store) RewriteIncidents(ctx context.Context, entries []core.Entry) error {
	for part := range slices.Chunk(entries, rewritesPerTxn) {
		if err := s.rewriteIncidents(ctx, part); err != nil {
			return fmt.Errorf("rewrite incidents: %w", err)
		}
	}
	return nil
}

func (s *Store) rewriteIncidents(ctx context.Context, entries []core.Entry) error {
	reads := make([]*pb.RequestOp, len(entries))
	for i := range entries {
		prefix := s.keys.incidentsInSlot(entries[i].Key, &entries[i])
		reads[i] = rangeOp(&pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefixEnd(prefix)), KeysOnly: true})
	}
	answers, _, err := s.readOps(ctx, reads)
	if err != nil {
		return err
	}

	writes := map[string]*pb.RequestOp{} // a transaction must not write a key twice
	for i, answer := range answers {
		for _, kv := range answer.GetResponseRange().GetKvs() {
			key := string(kv.GetKey())
			writes[key] = txnOp(&pb.TxnRequest{
				Compare: []*pb.Compare{modifiedSince(key, 1)}, // a trim may have deleted the key
				Success: []*pb.RequestOp{putOp(key, encodeIncident(&entries[i]))},
			})
		}
	}
	_, err = s.writeTxn(ctx, &pb.TxnRequest{Success: fold(slices.Collect(maps.Values(writes)))})
	return err
}
