package etcd

import (
	"errors"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Lower bounds for the request limits. The limits never shrink below these values.
const (
	minLimitOps   = 8
	minLimitBytes = 16 << 10
)

// A limit is the maximum size of one request.
type limit struct {
	ops   int // operations, counted as in the width function
	bytes int
}

// limits holds the configured request limit and the effective limit. The effective limit is lowered
// when the server rejects a request as too large.
type limits struct {
	configured limit // from Settings

	mu      sync.Mutex
	learned limit
}

// current returns the effective limit.
func (l *limits) current() limit {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.learned
}

// shrink handles err, the error from a request built for the limit made. If the server rejected the
// request as too large, shrink halves the exceeded limit and returns true. It returns false for
// other errors, or if the limit is already at its minimum.
func (l *limits) shrink(err error, made limit) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case tooMany(err) && made.ops > minLimitOps:
		l.learned.ops = min(l.learned.ops, max(made.ops/2, minLimitOps))
	case tooLarge(err) && made.bytes > minLimitBytes:
		l.learned.bytes = min(l.learned.bytes, max(made.bytes/2, minLimitBytes))
	default:
		return false
	}
	return true
}

// tooMany reports whether a request was rejected for exceeding --max-txn-ops.
func tooMany(err error) bool { return errors.Is(err, rpctypes.ErrTooManyOps) }

// tooLarge reports whether a request was rejected for exceeding --max-request-bytes. The rejection
// comes from etcd itself or from its gRPC server, whose limit is half a megabyte higher.
func tooLarge(err error) bool {
	if errors.Is(err, rpctypes.ErrRequestTooLarge) {
		return true
	}
	text, rpc := description(err)
	return rpc && strings.HasPrefix(text, tooLargeToReceive)
}

// Overhead of a request in bytes, in addition to its keys and values. The values are overestimates
// so that the server does not reject a request for its size.
const (
	requestHead = 4 << 10 // covers the guard comparisons
	opHead      = 32
)

// sizeOf estimates the encoded size of a transaction in bytes.
func sizeOf(t *pb.TxnRequest) int {
	size := opHead
	for _, c := range t.GetCompare() {
		size += opHead + len(c.GetKey())
	}
	for _, ops := range [][]*pb.RequestOp{t.GetSuccess(), t.GetFailure()} {
		for _, op := range ops {
			size += opHead + opSize(op)
		}
	}
	return size
}

func opSize(op *pb.RequestOp) int {
	switch r := op.GetRequest().(type) {
	case *pb.RequestOp_RequestPut:
		return len(r.RequestPut.GetKey()) + len(r.RequestPut.GetValue())
	case *pb.RequestOp_RequestDeleteRange:
		return len(r.RequestDeleteRange.GetKey()) + len(r.RequestDeleteRange.GetRangeEnd())
	case *pb.RequestOp_RequestRange:
		return len(r.RequestRange.GetKey()) + len(r.RequestRange.GetRangeEnd())
	case *pb.RequestOp_RequestTxn:
		return sizeOf(r.RequestTxn)
	}
	return 0
}
