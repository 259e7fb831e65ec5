package etcd

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
)

// Nearly all operations are simple updates, which change only a record's State and due time.
// Several simple updates share one nested transaction, because etcd's overhead per nested
// transaction exceeds the cost of updating a record. A shared transaction succeeds only if all of
// its records have the expected versions. Otherwise it changes nothing, and each update is retried
// in its own nested transaction.
const (
	maxShared        = 8             // maximum number of updates in a shared transaction
	sharedOps        = 3 * maxShared // writes per shared transaction: each update writes the record and two index keys
	minOpsForSharing = 64            // sharing is disabled if a request may have fewer operations than this
)

// isSimpleUpdate reports whether op can be part of a shared transaction.
func isSimpleUpdate(op *core.Op) bool {
	return op.Old.Version != 0 && !op.Delete && !op.Announce && len(op.New.Spec) == 0 && len(op.History) == 0
}

// addShared adds a simple update to a shared transaction, and reports whether the request had room
// for it. The first operation of a request is always accepted.
func (p *part) addShared(k keys, at int, op *core.Op) bool {
	last := len(p.items) - 1
	t := p.sharedTxn
	if t == nil || p.counts[last] == maxShared {
		if guardOps+width(len(p.items)+1)+max(p.width, sharedOps) > p.limit.ops {
			return false
		}
		t = &pb.TxnRequest{Compare: make([]*pb.Compare, 0, maxShared), Success: make([]*pb.RequestOp, 0, sharedOps)}
	}
	key, before := k.record(op.Old.Key), len(t.GetSuccess())
	ops := k.addDue(append(t.Success, putOp(key, encodeRecord(&op.New, op.Old.Stripe))), op)
	size := 2*opHead + len(key)
	for _, o := range ops[before:] {
		size += opHead + opSize(o)
	}
	if p.size+size > p.limit.bytes && len(p.positions) > 0 {
		return false
	}
	t.Compare = append(t.Compare, atVersion(key, int64(op.Old.Version)))
	t.Success = ops
	if t != p.sharedTxn {
		p.sharedTxn, p.items, p.counts, p.width = t, append(p.items, txnOp(t)), append(p.counts, 0), max(p.width, sharedOps)
		last++
	}
	p.positions, p.size = append(p.positions, at), p.size+size
	p.counts[last]++
	return true
}

// addConflictReads makes each shared transaction that holds only one update read the record on a
// conflict. That update then needs no retry.
func (p *part) addConflictReads() {
	for i, n := range p.counts {
		if t := p.items[i].GetRequestTxn(); n == 1 && len(t.GetFailure()) == 0 {
			t.Failure = []*pb.RequestOp{getOp(string(t.GetCompare()[0].GetKey()))}
		}
	}
}
