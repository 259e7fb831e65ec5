package etcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Log implements [core.Store].
func (s *Store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	err := cmp.Or(table.CheckLimit(q.Limit), ctx.Err())
	var entries []core.Entry
	switch {
	case err != nil:
	case q.Key == "":
		entries, err = s.incidents(ctx, q)
	default:
		entries, err = s.recordLog(ctx, q)
	}
	if err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	return entries, nil
}

// recordLog returns a page of one record's history. It reads the whole ring buffer, which has at
// most 200 entries and is stored in slot order.
func (s *Store) recordLog(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	log := s.keys.log(q.Key)
	answers, _, err := s.readOps(ctx, []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: []byte(log), RangeEnd: []byte(prefixEnd(log))})})
	if err != nil {
		return nil, err
	}
	kvs := answers[0].GetResponseRange().GetKvs()
	entries := make([]core.Entry, 0, len(kvs))
	for _, kv := range kvs {
		name := string(kv.GetKey()[len(log):])
		slot, err := strconv.Atoi(name)
		if err != nil {
			return nil, fmt.Errorf("cannot decode the slot number %q in the history of record %q: %w", name, q.Key, errCorrupt)
		}
		e, err := decodeEntry(q.Key, slot, kv.GetValue())
		if err != nil {
			return nil, err
		}
		if table.Before(&e, q) {
			entries = append(entries, e)
		}
	}
	slices.SortFunc(entries, table.NewestFirst)
	return table.CutLog(entries, q.Limit), nil
}

// incidents returns a page of the incidents of all records. It reads in several steps and sizes
// each step from the entries read so far. The keys already sort newest first.
func (s *Store) incidents(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	prefix := s.keys.incidents()
	from, end := prefix, prefixEnd(prefix)
	if !q.Before.IsZero() {
		from = prefixEnd(s.keys.incidentsAt(q.Before)) // without a BeforeKey, skip all incidents at exactly q.Before
		if q.BeforeKey != "" {
			from = prefixEnd(s.keys.incidentsOf(q.Before, q.BeforeKey))
		}
	}
	var entries []core.Entry
	size, step := 0, min(q.Limit+1, table.PageBytes/core.MaxEntry)
	// Read one extra entry to detect whether the page would split entries that have the same time
	// and key.
	for more := true; more && len(entries) <= q.Limit && size <= table.PageBytes; {
		answers, _, err := s.readOps(ctx, []*pb.RequestOp{rangeOp(&pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(end), Limit: int64(step)})})
		if err != nil {
			return nil, err
		}
		r := answers[0].GetResponseRange()
		for _, kv := range r.GetKvs() {
			e, err := decodeIncident(string(kv.GetKey()[len(prefix):]), kv.GetValue())
			if err != nil {
				return nil, err
			}
			entries = append(entries, e)
			size += len(e.Key) + len(e.Data)
			from = nextKey(string(kv.GetKey()))
		}
		more = r.GetMore()
		step = max(1, min(q.Limit+1-len(entries), 4*step, (table.PageBytes-size)*len(entries)/max(size, 1)+1)) //nolint:mnd // grow the step gradually
	}
	return table.CutLog(entries, q.Limit), nil
}

// A trimState tracks when this client should next delete old incidents.
type trimState struct {
	mu      sync.Mutex
	written int  // incidents written since the last trim
	busy    bool // a trim is in progress
}

const (
	trimEvery     = 512                              // number of incidents that a client writes between trims
	trimThreshold = table.MaxIncidents + 2*trimEvery // count at which old incidents are deleted; the margin avoids many small deletions
)

// trim starts deleting old incidents in the background if this client has written enough new ones.
// Errors are ignored, because the next trim catches up.
func (s *Store) trim(ctx context.Context, g *guard, b *batch, p *part) {
	if !s.trimState.due(b, p) {
		return
	}
	if s.begin() != nil {
		s.trimState.end()
		return
	}
	go func() {
		defer s.calls.Done()
		defer s.trimState.end()
		_ = s.trimNow(context.WithoutCancel(ctx), g) // each request has its own timeout
	}()
}

// due counts the incidents that p wrote, and reports whether the caller should start a trim.
func (t *trimState) due(b *batch, p *part) bool {
	n := 0
	for _, at := range p.positions {
		if b.Applied.Results[at].Err != nil {
			continue
		}
		for i := range b.Ops[at].History {
			if b.Ops[at].History[i].Incident {
				n++
			}
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.written += n; t.written < trimEvery || t.busy {
		return false
	}
	t.written, t.busy = 0, true
	return true
}

func (t *trimState) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busy = false
}

// trimNow deletes all but the newest table.MaxIncidents incidents if there are at least
// trimThreshold.
func (s *Store) trimNow(ctx context.Context, g *guard) error {
	prefix := s.keys.incidents()
	all := pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(prefixEnd(prefix)), CountOnly: true}
	answers, _, err := s.readOps(ctx, []*pb.RequestOp{rangeOp(&all)})
	if err != nil || answers[0].GetResponseRange().GetCount() < trimThreshold {
		return err
	}
	newest := pb.RangeRequest{Key: all.GetKey(), RangeEnd: all.GetRangeEnd(), Limit: table.MaxIncidents, KeysOnly: true}
	if answers, _, err = s.readOps(ctx, []*pb.RequestOp{rangeOp(&newest)}); err != nil {
		return err
	}
	kvs := answers[0].GetResponseRange().GetKvs()
	if len(kvs) < table.MaxIncidents {
		return nil
	}
	from := nextKey(string(kvs[len(kvs)-1].GetKey()))
	_, err = s.writeTxn(ctx, &pb.TxnRequest{Compare: s.compares(g), Success: []*pb.RequestOp{deleteRangeOp(from, prefixEnd(prefix))}})
	return err
}
