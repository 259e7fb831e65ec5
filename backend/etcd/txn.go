package etcd

import (
	"context"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// sendTxn sends a transaction and returns the response. It bypasses the client library's
// transaction builder, which copies each nested transaction several times.
func sendTxn(ctx context.Context, c *clientv3.Client, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	resp, err := pb.NewKVClient(c.ActiveConnection()).Txn(ctx, req,
		grpc.MaxCallSendMsgSize(math.MaxInt32), grpc.MaxCallRecvMsgSize(math.MaxInt32))
	return resp, clientv3.ContextError(ctx, err)
}

// The following functions build the operations of a transaction.

func putOp(key string, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value}}}
}

func deleteOp(key string) *pb.RequestOp { return deleteRangeOp(key, "") }

func deleteRangeOp(from, to string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{
		RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)},
	}}
}

func getOp(key string) *pb.RequestOp { return rangeOp(&pb.RangeRequest{Key: []byte(key)}) }

func rangeOp(r *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r}}
}

func txnOp(t *pb.TxnRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: t}}
}

// atVersion returns a comparison that is true if the key's ModRevision equals version. Version 0
// matches a key that does not exist.
func atVersion(key string, version int64) *pb.Compare {
	return &pb.Compare{
		Key: []byte(key), Target: pb.Compare_MOD, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: version},
	}
}

// modifiedSince returns a comparison that is true if the key exists and was last modified at or
// after revision.
func modifiedSince(key string, revision int64) *pb.Compare {
	return &pb.Compare{
		Key: []byte(key), Target: pb.Compare_MOD, Result: pb.Compare_GREATER,
		TargetUnion: &pb.Compare_ModRevision{ModRevision: revision - 1},
	}
}

// valueEquals returns a comparison that is true if the key exists and has the given value.
func valueEquals(key, value string) *pb.Compare {
	return &pb.Compare{
		Key: []byte(key), Target: pb.Compare_VALUE, Result: pb.Compare_EQUAL,
		TargetUnion: &pb.Compare_Value{Value: []byte(value)},
	}
}

// etcd's --max-txn-ops does not limit the total number of operations in a request. It limits the
// sum of the list lengths along each path from the outer transaction to an innermost one. Splitting
// a long list into unconditional nested transactions therefore lowers the count. For example, 1,000
// operations count as 64.

// maxFlatOps is the length of the longest list of operations that is sent without nesting.
const maxFlatOps = 16

// width returns how much a folded list of n operations counts toward --max-txn-ops.
func width(n int) int {
	if n <= maxFlatOps {
		return n
	}
	g := groupOf(n)
	return g + (n+g-1)/g
}

// groupOf returns the group size for folding n operations, which is the square root of n rounded
// up.
func groupOf(n int) int { return int(math.Ceil(math.Sqrt(float64(n)))) }

// fold splits a long list of operations into unconditional nested transactions. This lowers the
// count toward --max-txn-ops without changing what the operations do.
func fold(ops []*pb.RequestOp) []*pb.RequestOp {
	if len(ops) <= maxFlatOps {
		return ops
	}
	g := groupOf(len(ops))
	lists := make([]*pb.RequestOp, 0, g)
	for group := range slices.Chunk(ops, g) {
		lists = append(lists, txnOp(&pb.TxnRequest{Success: group}))
	}
	return lists
}

// unfold flattens the responses to n operations that were passed through fold.
func unfold(answers []*pb.ResponseOp, n int) []*pb.ResponseOp {
	if n <= maxFlatOps {
		return answers
	}
	all := make([]*pb.ResponseOp, 0, n)
	for _, a := range answers {
		all = append(all, a.GetResponseTxn().GetResponses()...)
	}
	return all
}

// writeTxn sends a transaction that changes the store.
func (s *Store) writeTxn(ctx context.Context, req *pb.TxnRequest) (resp *pb.TxnResponse, err error) {
	err = s.change(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
		resp, err = sendTxn(ctx, c, req)
		return err
	})
	return resp, err
}
