package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// List implements [core.Store]. If a record is corrupt, List returns an error that includes its
// key.
func (s *Store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	err := cmp.Or(table.CheckLimit(q.Limit), ctx.Err())
	var page []core.Record
	if err == nil {
		page, err = s.list(ctx, q)
	}
	if err != nil {
		return nil, fmt.Errorf("list: %w", err)
	}
	return page, nil
}

// list reads records until the page is full or there are no more records.
func (s *Store) list(ctx context.Context, q core.ListQuery) (page []core.Record, err error) {
	estimate, ends := s.sizes.of(q.Spec), s.listHint.ends(q.Prefix, q.After)
	from, end := q.Prefix, ends.next()
	if q.After != "" && q.After >= from {
		from = nextKey(q.After)
	}
	for size := 0; len(page) < q.Limit && size < table.PageBytes; {
		recs, more, err := s.listSome(ctx, q, from, end, min(q.Limit-len(page), estimate.items(table.PageBytes-size)))
		switch {
		case err == nil:
		case errors.Is(err, errNoAnswer) && q.Spec && estimate.assumeLargest():
			continue
		default:
			return nil, err
		}
		for i := range recs {
			size += len(recs[i].Key) + len(recs[i].State) + len(recs[i].Spec)
			if size > table.PageBytes && len(page) > 0 {
				return page, nil
			}
			page = append(page, recs[i])
		}
		switch {
		case more:
			from = nextKey(recs[len(recs)-1].Key)
		case end == "":
			return page, nil
		default:
			from, end = end, ends.next()
		}
	}
	s.listHint.record(page[0].Key, page[len(page)-1].Key)
	return page, nil
}

// listSome reads up to n records with keys in [from, end), and reports whether the range has more.
// An empty end means the end of q.Prefix.
//
// Specs are read in the same transaction. Every Spec has a record, so the first n Specs include the
// Specs of the first n records.
func (s *Store) listSome(ctx context.Context, q core.ListQuery, from, end string, n int) (recs []core.Record, more bool, err error) {
	within := func(name func(string) string) *pb.RequestOp {
		r := &pb.RangeRequest{Key: []byte(name(from)), RangeEnd: []byte(name(end)), Limit: int64(n)}
		if end == "" {
			r.RangeEnd = []byte(prefixEnd(name(q.Prefix)))
		}
		return rangeOp(r)
	}
	ops := []*pb.RequestOp{within(s.keys.record)}
	if q.Spec {
		ops = append(ops, within(s.keys.spec))
	}
	answers, _, err := s.readOps(ctx, ops)
	if err != nil {
		return nil, false, err
	}
	r := answers[0].GetResponseRange()
	recs = make([]core.Record, len(r.GetKvs()))
	skip, size := len(s.keys.record("")), 0
	for i, kv := range r.GetKvs() {
		if recs[i], err = decodeRecord(string(kv.GetKey()[skip:]), kv.GetModRevision(), kv.GetValue()); err != nil {
			return nil, false, err
		}
		size += len(kv.GetKey()) + len(kv.GetValue())
	}
	if q.Spec {
		size += s.keys.join(recs, answers[1].GetResponseRange().GetKvs())
	}
	s.sizes.of(q.Spec).record(len(recs), size)
	return recs, r.GetMore(), nil
}

// join assigns each Spec to its record and returns the total size of the assigned Specs. Both
// slices must be sorted by key.
func (k keys) join(recs []core.Record, specs []*mvccpb.KeyValue) (size int) {
	skip := len(k.spec(""))
	i := 0
	for _, kv := range specs {
		key := string(kv.GetKey()[skip:])
		for i < len(recs) && strings.Compare(recs[i].Key, key) < 0 {
			i++
		}
		if i < len(recs) && recs[i].Key == key {
			recs[i].Spec = kv.GetValue()
			size += len(kv.GetValue())
		}
	}
	return size
}
