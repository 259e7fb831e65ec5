package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// An entry is a due index entry: a due time in microseconds and a record key.
type entry struct {
	us  int64
	key string
}

func compareEntries(a, b entry) int {
	return cmp.Or(cmp.Compare(a.us, b.us), strings.Compare(a.key, b.key))
}

// Due implements [core.Store]. It looks up the due keys in the index and reads their records at the
// same etcd revision.
//
// Due skips corrupt records so that they do not block other jobs. [Store.Get] and [Store.List]
// return an error for a corrupt record.
func (s *Store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if err := table.CheckDue(&q); err != nil {
		return nil, fmt.Errorf("due: %w", err)
	}
	q.From, q.To = table.Time(table.Micros(q.From)), table.Time(table.Micros(q.To))
	recs, err := s.due(ctx, q)
	if err != nil {
		return nil, fmt.Errorf("due: %w", err)
	}
	return recs, nil
}

// due returns the next page of due records. If every index entry in a page turns out to be stale,
// it reads the following page, because callers treat an empty result as the end.
func (s *Store) due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	for len(q.Stripes) > 0 && q.From.Before(q.To) {
		entries, revision, more, err := s.dueEntries(ctx, q)
		if err != nil {
			return nil, err
		}
		for len(entries) > 0 {
			recs, used, err := s.dueRecords(ctx, q, entries, revision)
			if err != nil || len(recs) > 0 {
				return recs, err
			}
			last := entries[used-1]
			q.From, q.AfterKey = table.Time(last.us), last.key
			entries = entries[used:]
		}
		if !more {
			break
		}
	}
	return nil, nil
}

// dueEntries returns the next due index entries in order and the revision at which they were read.
// It also reports whether more entries may follow.
func (s *Store) dueEntries(ctx context.Context, q core.DueQuery) (entries []entry, revision int64, more bool, err error) {
	if to, ok := s.dueHints.estimateEnd(&q); ok {
		some := q
		some.To = to
		if entries, revision, more, err = s.dueScan(ctx, some); err != nil {
			return nil, 0, false, err
		}
	}
	if !more { // the estimated range did not fill the page, so scan the full range
		if entries, revision, more, err = s.dueScan(ctx, q); err != nil {
			return nil, 0, false, err
		}
	}
	s.dueHints.record(&q, entries, more)
	return entries, revision, more, nil
}

// dueScan is like dueEntries, but does not use the previous page to shorten the range.
func (s *Store) dueScan(ctx context.Context, q core.DueQuery) (entries []entry, revision int64, more bool, err error) {
	entries, more, err = remote.ReadShares(q.Limit, len(q.Stripes), func(share int) (page []entry, more bool, err error) {
		page, revision, more, err = s.mergeStripes(ctx, q, share)
		return page, more, err
	})
	return entries, revision, more, err
}

// mergeStripes reads up to share entries from each stripe and merges them.
func (s *Store) mergeStripes(ctx context.Context, q core.DueQuery, share int) (entries []entry, revision int64, more bool, err error) {
	m := remote.Merge[entry]{Limit: q.Limit, Compare: compareEntries}
	probe := s.dueHints.isLarge(q.Queue)
	for rest := q.Stripes; len(rest) > 0; {
		learned := s.limits.current()
		stripes := rest[:min(len(rest), learned.ops)]
		if probe { // the first stripe's page limits the ranges of the other stripes
			stripes, probe = stripes[:1], false
		}
		answers, h, err := s.readOps(ctx, s.keys.dueRanges(q, stripes, &m, share, revision))
		learned.ops = len(stripes)
		switch {
		case err == nil && revision == 0:
			revision = h.GetRevision()
		case err == nil:
		case compacted(err):
			revision = 0
			continue
		case s.limits.shrink(err, learned):
			continue
		default:
			return nil, 0, false, err
		}
		for i, a := range answers {
			r := a.GetResponseRange()
			part := s.keys.appendEntries(nil, q.Queue, stripes[i], r)
			if r.GetMore() && len(part) == 0 {
				return nil, 0, false, fmt.Errorf("cannot decode key %q in the index of due times: %w", r.GetKvs()[0].GetKey(), errCorrupt)
			}
			m.Add(part, r.GetMore())
		}
		s.dueHints.recordSize(q.Queue, answers[0].GetResponseRange().GetCount()*int64(len(q.Stripes)-1))
		rest = rest[len(stripes):]
	}
	entries, more = m.Result()
	return entries, revision, more, nil
}

// dueRanges returns one range request per stripe for the entries that match q. It requests keys
// only, because index entries have empty values. The ranges exclude entries beyond the end of m.
func (k keys) dueRanges(q core.DueQuery, stripes []int, m *remote.Merge[entry], limit int, revision int64) []*pb.RequestOp {
	ops := make([]*pb.RequestOp, len(stripes))
	for i, n := range stripes {
		from := k.dueFrom(q.Queue, n, q.From)
		if q.AfterKey != "" {
			from = nextKey(k.due(q.Queue, n, q.From, q.AfterKey))
		}
		to := k.dueFrom(q.Queue, n, q.To)
		if end, ok := m.End(); ok {
			to = k.due(q.Queue, n, table.Time(end.us), end.key)
		}
		ops[i] = rangeOp(&pb.RangeRequest{
			Key: []byte(from), RangeEnd: []byte(to), Limit: int64(limit), Revision: revision, KeysOnly: true,
		})
	}
	return ops
}

// appendEntries parses the due index keys in r and appends them to entries. It skips malformed
// keys, which belfry did not write.
func (k keys) appendEntries(entries []entry, queue string, stripe int, r *pb.RangeResponse) []entry {
	skip := len(k.stripe(queue, stripe))
	for _, kv := range r.GetKvs() {
		if us, key, ok := parseDue(string(kv.GetKey()[skip:])); ok {
			entries = append(entries, entry{us, key})
		}
	}
	return entries
}

// dueRecords fetches the records for up to one page of entries and drops those that do not match
// their entry. It also returns the number of entries it consumed.
func (s *Store) dueRecords(ctx context.Context, q core.DueQuery, entries []entry, revision int64) (recs []core.Record, used int, err error) {
	size := 0
	for used < len(entries) && size < table.PageBytes {
		some := entries[used:min(len(entries), used+s.sizes.state.items(table.PageBytes-size))]
		keys := make([]string, len(some))
		for i := range some {
			keys[i] = some[i].key
		}
		all, err := s.fetch(ctx, core.GetQuery{Keys: keys}, revision)
		if compacted(err) {
			all, err = s.fetch(ctx, core.GetQuery{Keys: keys}, 0)
		}
		if err != nil {
			return nil, 0, err
		}
		for i := range all {
			if size += len(all[i].Key) + len(all[i].State); size > table.PageBytes && len(recs) > 0 {
				return recs, used, nil
			}
			used++
			if all[i].err == nil && some[i].matches(&all[i].Record, q) {
				recs = append(recs, all[i].Record)
			}
		}
	}
	return recs, used, nil
}

// compacted reports whether err means that the requested revision has been compacted. Callers then
// read the current revision and skip the records that have changed.
func compacted(err error) bool { return errors.Is(err, rpctypes.ErrCompacted) }

// matches reports whether e is the current index entry of r and r matches the query. q.Stripes must
// be sorted.
func (e entry) matches(r *core.Record, q core.DueQuery) bool {
	_, asked := slices.BinarySearch(q.Stripes, r.Stripe)
	return r.Version != 0 && asked && r.Queue == q.Queue && !r.Due.IsZero() && r.Due.UnixMicro() == e.us
}
