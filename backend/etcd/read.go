package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Get implements [core.Store].
func (s *Store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if err := table.CheckGet(&q); err != nil {
		return nil, fmt.Errorf("get: %w", err)
	}
	recs, err := s.fetch(ctx, q, 0)
	if err != nil {
		return nil, fmt.Errorf("get: %w", err)
	}
	found := make([]core.Record, len(recs))
	for i := range recs {
		if recs[i].err != nil {
			return nil, fmt.Errorf("get: %w", recs[i].err)
		}
		found[i] = recs[i].Record
	}
	return found, nil
}

// A fetched is a record together with the error from decoding it, if any.
type fetched struct {
	core.Record

	err error
}

// fetchesAtOnce is the maximum number of concurrent transactions for one Get.
const fetchesAtOnce = 4

// fetch returns the records for q.Keys in the same order. It reads at the given revision, or at the
// current revision if that is 0.
//
// The keys are split over several concurrent transactions. Nesting cannot be used to fit more keys
// into one, because etcd sends any transaction with nested transactions through its Raft log.
func (s *Store) fetch(ctx context.Context, q core.GetQuery, revision int64) ([]fetched, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	recs := make([]fetched, len(q.Keys))
	step := s.keysPerTxn(&q)
	errs := make([]error, (len(recs)+step-1)/step)
	var wg sync.WaitGroup
	slots := make(chan struct{}, fetchesAtOnce)
	for i := range errs {
		part := recs[i*step : min((i+1)*step, len(recs))]
		keys := q.Keys[i*step:][:len(part)]
		slots <- struct{}{}
		wg.Go(func() {
			errs[i] = s.fetchPart(ctx, part, core.GetQuery{Keys: keys, Spec: q.Spec, Causal: q.Causal}, revision)
			<-slots
		})
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return recs, nil
}

// keysPerTxn returns how many records to read in one transaction.
func (s *Store) keysPerTxn(q *core.GetQuery) int {
	learned := s.limits.current()
	each := 1 // range operations per record
	if q.Spec {
		each = 2
	}
	return max(1, min(len(q.Keys), learned.ops/each, s.sizes.of(q.Spec).items(table.PageBytes)))
}

// fetchPart reads records in one transaction. If the server rejects the transaction as too large,
// fetchPart splits it in half and retries.
func (s *Store) fetchPart(ctx context.Context, recs []fetched, q core.GetQuery, revision int64) error {
	keys := make([][]byte, 0, 2*len(q.Keys)) //nolint:mnd // one read for the State and one for the Spec
	for _, key := range q.Keys {
		keys = append(keys, []byte(s.keys.record(key)))
		if q.Spec {
			keys = append(keys, []byte(s.keys.spec(key)))
		}
	}
	made := s.limits.current()
	made.ops = min(made.ops, len(keys))
	read := s.readLinearizable
	if revision != 0 || q.Causal {
		read = s.readCausal
	}
	answers, err := read(ctx, keys, revision)
	switch half := len(recs) / 2; { //nolint:mnd // split in half
	case err == nil:
	case half > 0 && s.limits.shrink(err, made):
		err := s.fetchPart(ctx, recs[:half], core.GetQuery{Keys: q.Keys[:half], Spec: q.Spec, Causal: q.Causal}, revision)
		if err != nil {
			return err
		}
		return s.fetchPart(ctx, recs[half:], core.GetQuery{Keys: q.Keys[half:], Spec: q.Spec, Causal: q.Causal}, revision)
	default:
		if errors.Is(err, errNoAnswer) && q.Spec {
			s.sizes.spec.assumeLargest()
		}
		return err
	}
	each, size := len(keys)/len(recs), 0
	for i := range recs {
		size += recs[i].decode(q.Keys[i], answers[each*i:][:each])
	}
	s.sizes.of(q.Spec).record(len(recs), size)
	return nil
}

// decode fills r from the responses for one key and returns their size in bytes.
func (r *fetched) decode(key string, answers []*pb.ResponseOp) (size int) {
	r.Record = core.Record{Key: key}
	kv := kvOf(answers[0])
	if kv == nil {
		return 0
	}
	r.Record, r.err = decodeRecord(key, kv.GetModRevision(), kv.GetValue())
	size = len(key) + len(kv.GetValue())
	if len(answers) > 1 {
		if p := kvOf(answers[1]); p != nil {
			r.Spec = p.GetValue()
			size += len(p.GetValue())
		}
	}
	return size
}

// kvOf returns the first key-value pair in a range response, or nil if the response is empty.
func kvOf(a *pb.ResponseOp) *mvccpb.KeyValue {
	if kvs := a.GetResponseRange().GetKvs(); len(kvs) > 0 {
		return kvs[0]
	}
	return nil
}

// readOps runs read operations in one transaction.
func (s *Store) readOps(ctx context.Context, ops []*pb.RequestOp) ([]*pb.ResponseOp, *pb.ResponseHeader, error) {
	resp, err := s.readTxn(ctx, &pb.TxnRequest{Success: ops}, s.tracker.snapshot())
	if err != nil {
		return nil, nil, err
	}
	return resp.GetResponses(), resp.GetHeader(), nil
}

// readTxn runs a read-only transaction.
//
// A response with a lower revision than known does not prove a rollback. A leader that was frozen
// can send such a response before it learns of its successor. readTxn therefore retries on the next
// member, and records a rollback only after maxAttempts stale responses.
func (s *Store) readTxn(ctx context.Context, req *pb.TxnRequest, known *guard) (resp *pb.TxnResponse, err error) {
	for try := 1; ; try++ {
		err := s.read(ctx, func(ctx context.Context, c *clientv3.Client) (err error) {
			resp, err = sendTxn(ctx, c, req)
			return err
		})
		if err != nil {
			return nil, err
		}
		if try == maxAttempts || !s.tracker.isStale(resp.GetHeader(), known) {
			s.tracker.observe(resp.GetHeader(), known)
			return resp, nil
		}
		s.switchMember(s.memberOrder()[0])
		if err := s.pause(ctx); err != nil {
			return nil, err
		}
	}
}

// sizeEstimates tracks the average record size in recent responses. etcd limits a response only by
// the number of keys, so the store uses these estimates to limit its size in bytes.
type sizeEstimates struct{ state, spec sizeEstimate }

// of returns the estimate for records with or without their Specs.
func (p *sizeEstimates) of(spec bool) *sizeEstimate { //nolint:revive // spec is the query's Spec flag
	if spec {
		return &p.spec
	}
	return &p.state
}

// A sizeEstimate is the estimated average size of a record in bytes.
type sizeEstimate struct{ bytes atomic.Int64 }

// The initial value and the bounds of a sizeEstimate.
const (
	initialItemSize = 16 << 10
	minItemSize     = 64
	maxItemSize     = core.MaxSpec // assumes that every record has the largest possible Spec
)

// items returns the estimated number of records that fit in the given number of bytes. The result
// is at least 1.
func (p *sizeEstimate) items(bytes int) int {
	size := cmp.Or(p.bytes.Load(), initialItemSize)
	return max(1, bytes/int(size))
}

// assumeLargest raises the estimate to its maximum. It is called after a timeout, in case the
// response was too large. It returns false if the estimate was already at the maximum.
func (p *sizeEstimate) assumeLargest() bool { return p.bytes.Swap(maxItemSize) < maxItemSize }

// record updates the estimate from a response. The estimate rises immediately, but falls by at most
// half per response.
func (p *sizeEstimate) record(items, bytes int) {
	if items == 0 {
		return
	}
	was := cmp.Or(p.bytes.Load(), initialItemSize)
	p.bytes.Store(max(int64(bytes/items), was/2, minItemSize)) //nolint:mnd // half of the previous estimate
}
