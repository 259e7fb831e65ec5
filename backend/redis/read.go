package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// Get implements [core.Store]. It normally takes one round trip. A retry reads the records in
// pages, because the response may have been too large to arrive within the timeout.
func (s *Store) Get(ctx context.Context, q core.GetQuery) ([]core.Record, error) {
	if err := table.CheckGet(&q); err != nil {
		return nil, fmt.Errorf("get: %w", err)
	}
	retry := false
	recs, err := read(ctx, s, func(ctx context.Context, r *readPipeline) ([]core.Record, error) {
		if !retry {
			retry = true
			return s.fetch(ctx, r, q)
		}
		return remote.GetInPages(q, func(q core.GetQuery) ([]core.Record, error) {
			q.Keys = q.Keys[:min(len(q.Keys), safeKeyCount(q))]
			return s.fetch(ctx, r, q)
		})
	})
	if err != nil {
		return nil, fmt.Errorf("get: %w", err)
	}
	return recs, nil
}

// safeKeyCount returns the number of keys per request that limits a response to about 16 MiB.
func safeKeyCount(q core.GetQuery) int {
	const size = 16 << 20
	if q.Spec {
		return size / core.MaxSpec
	}
	return size / core.MaxState
}

// List implements [core.Store]. If a record is corrupt, List returns an error that includes its
// key.
func (s *Store) List(ctx context.Context, q core.ListQuery) ([]core.Record, error) {
	if err := table.CheckLimit(q.Limit); err != nil {
		return nil, fmt.Errorf("list: %w", err)
	}
	recs, err := read(ctx, s, func(ctx context.Context, r *readPipeline) ([]core.Record, error) {
		return s.list(ctx, r, q)
	})
	if err != nil {
		return nil, fmt.Errorf("list: %w", err)
	}
	return recs, nil
}

// list returns the next page of records. If every record in a page was deleted after its key was
// read, it reads the following page, because callers treat an empty result as the end.
func (s *Store) list(ctx context.Context, r *readPipeline, q core.ListQuery) ([]core.Record, error) {
	for {
		keys, more, err := s.listKeys(ctx, r, q)
		if err != nil {
			return nil, err
		}
		for len(keys) > 0 {
			recs, err := s.fetchPage(ctx, r, core.GetQuery{Keys: keys, Spec: q.Spec})
			if err != nil {
				return nil, err
			}
			q.After = keys[len(recs)-1]
			keys = keys[len(recs):]
			recs = slices.DeleteFunc(recs, func(r core.Record) bool { return r.Version == 0 })
			if len(recs) > 0 {
				return recs, nil
			}
		}
		if !more {
			return nil, nil
		}
	}
}

// listKeys returns the next keys in order, and reports whether more may follow. It reads only
// slightly more than each shard's share of the page. The merged result ends where the earliest
// truncated shard ends, because keys could be missing beyond that point.
func (s *Store) listKeys(ctx context.Context, r *readPipeline, q core.ListQuery) (keys []string, more bool, err error) {
	share := min(q.Limit, q.Limit/(shards/2)+16)
	lo, hi := lexRange(q.Prefix)
	if q.After >= q.Prefix && q.After != "" {
		lo = "(" + q.After
	}
	if q.Prefix == "" && q.After == "" {
		lo = "-"
	}
	lists, err := s.keyLists(ctx, r, lo, hi, share)
	if err != nil {
		return nil, false, err
	}
	m := remote.Merge[string]{Limit: q.Limit, Compare: strings.Compare}
	for _, list := range lists {
		m.Add(list, len(list) == share)
	}
	keys, more = m.Result()
	return keys, more, nil
}

// lexRange returns the ZRANGEBYLEX bounds that match all keys with the given prefix.
func lexRange(prefix string) (lo, hi string) {
	if end, ok := remote.Beyond(prefix); ok {
		return "[" + prefix, "(" + end
	}
	return "[" + prefix, "+"
}

// keyLists reads a range of record keys from each shard.
func (s *Store) keyLists(ctx context.Context, r *readPipeline, lo, hi string, limit int) ([][]string, error) {
	if !s.layout.cluster {
		names := make([]string, shards)
		for i := range names {
			names[i] = s.layout.keys(i)
		}
		return s.ranges(ctx, r, s.rangesScript, names, "lex", lo, hi, limit)
	}
	cmds := make([]*goredis.StringSliceCmd, shards)
	for i := range shards {
		cmds[i] = r.of(ctx, i).ZRangeByLex(ctx, s.layout.keys(i), &goredis.ZRangeBy{Min: lo, Max: hi, Count: int64(limit)})
	}
	if err := r.exec(ctx); err != nil {
		return nil, err
	}
	lists := make([][]string, len(cmds))
	for i, cmd := range cmds {
		lists[i] = cmd.Val()
	}
	return lists, nil
}

// fetch returns the records for q.Keys, in the same order.
func (s *Store) fetch(ctx context.Context, r *readPipeline, q core.GetQuery) ([]core.Record, error) {
	if len(q.Keys) == 0 {
		return []core.Record{}, nil
	}
	var fields [shards][]string
	var positions [shards][]int
	for i, k := range q.Keys {
		n := shardOf(k)
		fields[n] = append(fields[n], k)
		positions[n] = append(positions[n], i)
	}
	var states, specs [shards]*goredis.SliceCmd
	for n := range shards {
		if fields[n] == nil {
			continue
		}
		states[n] = r.of(ctx, n).HMGet(ctx, s.layout.state(n), fields[n]...)
		if q.Spec {
			specs[n] = r.of(ctx, n).HMGet(ctx, s.layout.spec(n), fields[n]...)
		}
	}
	if err := r.exec(ctx); err != nil {
		return nil, err
	}
	recs := make([]core.Record, len(q.Keys))
	for n := range shards {
		if err := fillRecords(recs, q.Keys, positions[n], states[n], specs[n]); err != nil {
			return nil, err
		}
	}
	return recs, nil
}

// fillRecords decodes the records of one shard into the given positions of recs.
func fillRecords(recs []core.Record, keys []string, positions []int, states, specs *goredis.SliceCmd) error {
	for i, at := range positions {
		recs[at] = core.Record{Key: keys[at]}
		v, ok := states.Val()[i].(string)
		if !ok || keys[at] == "" { // the field with the empty name describes the format and is not a record
			continue
		}
		r, err := parseRecord(keys[at], v)
		if err != nil {
			return err
		}
		if specs != nil {
			if v, ok := specs.Val()[i].(string); ok && v != "" {
				r.Spec = []byte(v)
			}
		}
		recs[at] = r
	}
	return nil
}

// fetchPage returns the records for a prefix of q.Keys. It returns at least one record and at most
// about one page of data. It sizes each request from the records read so far.
func (s *Store) fetchPage(ctx context.Context, r *readPipeline, q core.GetQuery) ([]core.Record, error) {
	step := safeKeyCount(q)
	var page []core.Record
	size := 0
	for len(page) < len(q.Keys) {
		next := q.Keys[len(page):min(len(q.Keys), len(page)+step)]
		recs, err := s.fetch(ctx, r, core.GetQuery{Keys: next, Spec: q.Spec})
		if err != nil {
			return nil, err
		}
		first := len(page)
		if first == 0 { // most pages need only one request, and so no copy
			page = recs
		} else {
			page = append(page, recs...)
		}
		for i := first; i < len(page); i++ {
			size += len(page[i].Key) + len(page[i].State) + len(page[i].Spec)
			if size > table.PageBytes && i > 0 {
				return slices.Delete(page, i, len(page)), nil
			}
		}
		step = max(1, min(4*step, (table.PageBytes-size)*len(page)/max(size, 1)))
	}
	return page, nil
}
