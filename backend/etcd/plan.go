package etcd

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

// A part is the subset of a batch that is sent in one etcd transaction. Each operation is a nested
// transaction that compares the record's version. Simple updates share nested transactions.
type part struct {
	positions     []int // batch index of each operation
	items         []*pb.RequestOp
	counts        []int          // number of operations in each item
	sharedTxn     *pb.TxnRequest // the last item, if it is a shared transaction
	limit         limit          // request limit that the part was built for
	width         int            // largest itemWidth of any item
	size          int
	announcements [storetype.TopicCount + 1]int // number of announced changes, by topic
	onlyDeletes   bool                          // the part must contain no put
}

// plan builds a part from as many of the remaining operations as fit in one request. It fails any
// operation that is too large for a request of its own.
func (s *Store) plan(b *batch) *part {
	learned := s.limits.current()
	p := &part{limit: learned, onlyDeletes: b.onlyDeletes}
	stay := b.Left[:0]
	full := false
	for _, at := range b.Left {
		if full {
			stay = append(stay, at)
			continue
		}
		if !b.noSharing && learned.ops >= minOpsForSharing && isSimpleUpdate(&b.Ops[at]) {
			stay = append(stay, at)
			full = !p.addShared(s.keys, at, &b.Ops[at])
			continue
		}
		op := b.Ops[at]
		op.Announce = op.Announce && !p.onlyDeletes
		if !storetype.ValidTopic(op.Topic) {
			op.Topic = 0
		}
		t := s.keys.item(&op, p.announcements[op.Topic])
		w, size := guardOps+itemWidth(t), sizeOf(t)
		if err := s.limits.configured.exceeded(w, size); err != nil {
			b.Refuse(at, err)
			continue
		}
		stay = append(stay, at)
		if full = !p.add(at, t, size); !full && op.Announce {
			p.announcements[op.Topic]++
		}
	}
	b.Left = stay
	p.addConflictReads()
	return p
}

// guardOps is the most that the guard comparisons and the write of the client's mark add to a
// request's operation count.
const guardOps = 2

// exceeded returns an error if a single operation of the given size exceeds the limit.
func (l limit) exceeded(ops, bytes int) error {
	switch {
	case ops > l.ops:
		return &core.FieldError{
			Field: "max_txn_ops", Problem: fmt.Sprintf("the write needs a transaction of %d operations, but the limit is %d", ops, l.ops),
			Remedy: "start etcd with a higher \"--max-txn-ops\" value, and set the URL parameter \"max_txn_ops\" to match",
		}
	case bytes > l.bytes:
		return &core.FieldError{
			Field: "max_request_bytes", Problem: fmt.Sprintf("the write needs a request of %d bytes, but the limit is %d", bytes+requestHead, l.bytes+requestHead),
			Remedy: "start etcd with a higher \"--max-request-bytes\" value, and set the URL parameter \"max_request_bytes\" to match",
		}
	}
	return nil
}

// singleOpError returns the error for an operation that etcd rejected as too large even though it
// was sent alone.
func singleOpError(err error) error {
	f := &core.FieldError{
		Field: "max_request_bytes", Problem: "etcd rejected the write as too large (" + err.Error() + ")",
		Remedy: "start etcd with a higher \"--max-request-bytes\" value",
	}
	if tooMany(err) {
		f = &core.FieldError{
			Field: "max_txn_ops", Problem: "etcd rejected the transaction because it has too many operations (" + err.Error() + ")",
			Remedy: "start etcd with a higher \"--max-txn-ops\" value (the default, 128, is recommended)",
		}
	}
	return f
}

// add adds an operation's transaction to p, and reports whether the request had room for it. The
// first operation of a request is always accepted.
func (p *part) add(at int, t *pb.TxnRequest, size int) bool {
	w := max(p.width, itemWidth(t))
	full := p.size+size > p.limit.bytes || guardOps+width(len(p.items)+1)+w > p.limit.ops
	if full && len(p.items) > 0 {
		return false
	}
	p.positions = append(p.positions, at)
	p.items, p.counts, p.sharedTxn = append(p.items, txnOp(t)), append(p.counts, 1), nil
	p.width, p.size = w, p.size+size
	return true
}

// itemWidth returns how much an operation's nested transaction counts toward --max-txn-ops.
func itemWidth(t *pb.TxnRequest) int {
	deep := 0
	for _, op := range t.GetSuccess() {
		deep = max(deep, len(op.GetRequestTxn().GetSuccess()))
	}
	return max(len(t.GetCompare()), len(t.GetSuccess()), len(t.GetFailure())) + deep
}

// item builds the nested transaction for op. It compares the record's version, applies all writes
// on success, and reads the record on a conflict. The argument n is the number of the announcement
// key to use.
func (k keys) item(op *core.Op, n int) *pb.TxnRequest {
	key := op.Old.Key
	t := &pb.TxnRequest{
		Compare: []*pb.Compare{atVersion(k.record(key), int64(op.Old.Version))},
		Failure: []*pb.RequestOp{getOp(k.record(key))},
	}
	ops := make([]*pb.RequestOp, 0, 5+2*len(op.History)) //nolint:mnd // record, Spec, two index keys and the announcement
	if op.Delete {
		log := k.log(key)
		ops = append(ops, deleteOp(k.record(key)), deleteOp(k.spec(key)), deleteRangeOp(log, prefixEnd(log)))
	} else {
		ops = append(ops, putOp(k.record(key), encodeRecord(&op.New, op.Old.Stripe)))
		if len(op.New.Spec) > 0 {
			ops = append(ops, putOp(k.spec(key), append([]byte(nil), op.New.Spec...))) // copied because the call may outlive Apply
			t.Failure = append(t.Failure, getOp(k.spec(key)))
		}
	}
	ops = k.addDue(ops, op)
	ops = k.addHistory(ops, op)
	if op.Announce {
		ops = append(ops, putOp(k.announcement(op.Topic, n), encodeChange(op)))
	}
	t.Success = fold(ops)
	return t
}

// addDue appends the operations that update the record's due index entry, if the entry changes.
func (k keys) addDue(ops []*pb.RequestOp, op *core.Op) []*pb.RequestOp {
	stood := op.Old.Version != 0 && !op.Old.Due.IsZero()
	stands := !op.Delete && !op.New.Due.IsZero()
	if stood && stands && op.Old.Queue == op.New.Queue && op.Old.Due.UnixMicro() == op.New.Due.UnixMicro() {
		return ops
	}
	if stood {
		ops = append(ops, deleteOp(k.due(op.Old.Queue, op.Old.Stripe, op.Old.Due, op.Old.Key)))
	}
	if stands {
		ops = append(ops, putOp(k.due(op.New.Queue, op.Old.Stripe, op.New.Due, op.Old.Key), nil))
	}
	return ops
}

// addHistory appends the writes for op's history entries and incidents. If op deletes the record,
// only the incidents are written. If two entries use the same slot, only the later one is written,
// because etcd rejects duplicate keys in a transaction.
func (k keys) addHistory(ops []*pb.RequestOp, op *core.Op) []*pb.RequestOp {
	written := make(map[string]bool, len(op.History))
	put := func(name string, value []byte) {
		if !written[name] {
			written[name] = true
			ops = append(ops, putOp(name, value))
		}
	}
	for i := len(op.History) - 1; i >= 0; i-- {
		e := &op.History[i]
		if !op.Delete {
			put(k.entry(op.Old.Key, e.Slot), encodeEntry(e))
		}
		if e.Incident {
			put(k.incident(op.Old.Key, e, incidentSerial(op, i)), encodeIncident(e))
		}
	}
	return ops
}
