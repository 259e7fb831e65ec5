package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/remote"
	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// maxExactScore is the largest due time in microseconds that a sorted set score represents exactly.
// It is a date in the year 2255.
const maxExactScore = 1 << 53

// An entry is a member of a due index.
type entry struct {
	score float64
	key   string
}

func compareEntries(a, b entry) int {
	return cmp.Or(cmp.Compare(a.score, b.score), strings.Compare(a.key, b.key))
}

// Due implements [core.Store]. If no records are due, the call takes one round trip to Redis.
//
// Due skips corrupt records so that they do not block other jobs. In contrast, [Store.Get] and
// [Store.List] return an error for a corrupt record.
func (s *Store) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if err := table.CheckDue(&q); err != nil {
		return nil, fmt.Errorf("due: %w", err)
	}
	recs, err := read(ctx, s, func(ctx context.Context, r *readPipeline) ([]core.Record, error) {
		return s.due(ctx, r, q)
	})
	if err != nil {
		return nil, fmt.Errorf("due: %w", err)
	}
	return recs, nil
}

// due returns the next page of due records. If every index entry in a page turns out to be stale,
// it reads the following page, because callers treat an empty result as the end.
func (s *Store) due(ctx context.Context, r *readPipeline, q core.DueQuery) ([]core.Record, error) {
	q.From, q.To = table.Time(table.Micros(q.From)), table.Time(table.Micros(q.To))
	for len(q.Stripes) > 0 && q.From.Before(q.To) {
		entries, more, err := s.dueEntries(ctx, r, q)
		if err != nil {
			return nil, err
		}
		for len(entries) > 0 {
			recs, used, err := s.dueRecords(ctx, r, q, entries)
			if err != nil || len(recs) > 0 {
				return recs, err
			}
			last := entries[used-1]
			q.From, q.AfterKey = table.Time(int64(last.score)), last.key
			entries = entries[used:]
		}
		if !more {
			break
		}
	}
	return nil, nil
}

// dueEntries returns the next due index entries in order, and reports whether more may follow.
func (s *Store) dueEntries(
	ctx context.Context, r *readPipeline, q core.DueQuery,
) (entries []entry, more bool, err error) {
	if s.layout.onlyGroups(q) {
		if entries, ok, err := s.groupEntries(ctx, r, q); ok || err != nil {
			return entries, len(entries) == q.Limit, err
		}
	}
	return remote.ReadShares(q.Limit, len(q.Stripes), func(share int) ([]entry, bool, error) {
		return s.mergeStripes(ctx, r, q, share)
	})
}

// mergeStripes reads up to share entries from each due index and merges them.
func (s *Store) mergeStripes(ctx context.Context, r *readPipeline, q core.DueQuery, share int) (entries []entry, more bool, err error) {
	readLists := s.dueLists
	if s.layout.reachesGroups(q) {
		readLists = s.mergedLists
	}
	lists, err := readLists(ctx, r, q, micros(q.From), upperBound(q), share)
	if err != nil {
		return nil, false, err
	}
	m := remote.Merge[entry]{Limit: q.Limit, Compare: compareEntries}
	for _, list := range lists {
		part, err := parseEntries(list)
		if err != nil {
			return nil, false, err
		}
		m.Add(part, len(part) >= share)
	}
	entries, more = m.Result()
	return slices.Compact(entries), more, nil // a striped index can repeat an entry of the group index
}

// upperBound returns the end of the query's range in ZCOUNT syntax.
func upperBound(q core.DueQuery) string {
	if q.To.UnixMicro() > maxExactScore {
		return micros(q.To) // the score is rounded, so dueRecords checks the exact time
	}
	return "(" + micros(q.To)
}

// mergedLists is like dueLists, but also reads a whole page from the group index. It always uses one
// script call, so that no entry can move between the reads.
func (s *Store) mergedLists(ctx context.Context, r *readPipeline, q core.DueQuery, from, upper string, limit int) ([][]string, error) {
	if q.AfterKey != "" {
		return s.ranges(ctx, r, s.pageScript, s.layout.mergedKeys(q), from, q.AfterKey, upper, limit, q.Limit)
	}
	return s.ranges(ctx, r, s.rangesScript, s.layout.mergedKeys(q), "score", from, upper, limit, q.Limit)
}

// dueLists reads a range from each due index. The result may omit empty ranges.
func (s *Store) dueLists(ctx context.Context, r *readPipeline, q core.DueQuery, from, upper string, limit int) ([][]string, error) {
	dueIndexes := s.layout.dueIndexes(q.Stripes)
	keys := make([]string, len(dueIndexes))
	for i, n := range dueIndexes {
		keys[i] = s.layout.due(n, q.Queue)
	}
	switch {
	case s.layout.cluster:
	case q.AfterKey != "":
		return s.ranges(ctx, r, s.pageScript, keys, from, q.AfterKey, upper, limit)
	case len(keys) >= manyRanges:
		return s.ranges(ctx, r, s.rangesScript, keys, "score", from, upper, limit)
	}
	cmds := make([]*goredis.Cmd, len(keys))
	for i, key := range keys {
		pipe := r.of(ctx, s.layout.tagOfIndex(dueIndexes[i]))
		if q.AfterKey == "" {
			cmds[i] = pipe.Do(ctx, "zrangebyscore", key, from, upper, "withscores", "limit", 0, limit)
		} else {
			cmds[i] = pipe.Eval(ctx, pageText, []string{key}, from, q.AfterKey, upper, limit)
		}
	}
	if err := r.exec(ctx); err != nil {
		return nil, err
	}
	lists := make([][]string, 0, len(cmds))
	for _, cmd := range cmds {
		if q.AfterKey != "" {
			v, err := cmd.Slice()
			if err != nil {
				return nil, err
			}
			lists = append(lists, listsOf(v)...)
			continue
		}
		list, err := cmd.StringSlice()
		if err != nil {
			return nil, err
		}
		lists = append(lists, list)
	}
	return lists, nil
}

// manyRanges is the number of sorted sets from which one script call is used instead of a pipeline.
// The script is cheaper when most sets are empty, as in a sweep of all stripes. It costs twice as
// much when all sets have entries, as in a pod's prefetch.
const manyRanges = 24

// ranges runs a script that reads a range from each sorted set, and returns the non-empty results.
// It cannot be used in a cluster, where all keys of a command must have the same hash tag.
func (s *Store) ranges(ctx context.Context, r *readPipeline, script *goredis.Script, keys []string, args ...any) ([][]string, error) {
	v, err := r.script(ctx, script, keys, args...).Slice()
	return listsOf(v), err
}

// listsOf extracts the lists from a script reply in which set numbers and lists alternate.
func listsOf(v []any) [][]string {
	lists := make([][]string, 0, len(v)/2)
	for i := 1; i < len(v); i += 2 {
		part, _ := v[i].([]any)
		list := make([]string, len(part))
		for k, e := range part {
			list[k], _ = e.(string)
		}
		lists = append(lists, list)
	}
	return lists
}

func parseEntries(list []string) ([]entry, error) {
	part := make([]entry, 0, len(list)/2)
	for i := 0; i+1 < len(list); i += 2 {
		score, err := strconv.ParseFloat(list[i+1], 64)
		if err != nil {
			return nil, fmt.Errorf("score of %q: %w", list[i], err)
		}
		part = append(part, entry{score: score, key: list[i]})
	}
	return part, nil
}

// dueRecords fetches the records for up to one page of entries and drops those whose due time has
// changed. It also returns the number of entries it consumed.
func (s *Store) dueRecords(
	ctx context.Context, r *readPipeline, q core.DueQuery, entries []entry,
) (recs []core.Record, used int, err error) {
	keys := make([]string, len(entries))
	for i := range entries {
		keys[i] = entries[i].key
	}
	page, err := s.fetchPage(ctx, r, core.GetQuery{Keys: keys})
	if errors.Is(err, errCorrupt) {
		page, err = s.fetchSkippingCorrupt(ctx, r, keys)
	}
	if err != nil {
		return nil, 0, err
	}
	recs = page[:0]
	for i, rec := range page {
		if rec.Version != 0 && isDue(&rec, q) && float64(rec.Due.UnixMicro()) == entries[i].score {
			recs = append(recs, rec)
		}
	}
	return recs, len(page), nil
}

// isDue reports whether r matches the query. q.Stripes must be sorted.
func isDue(r *core.Record, q core.DueQuery) bool {
	_, found := slices.BinarySearch(q.Stripes, r.Stripe)
	return found && r.Queue == q.Queue && inRange(r.Due, q)
}

func inRange(due time.Time, q core.DueQuery) bool {
	return !due.IsZero() && !due.Before(q.From) && due.Before(q.To)
}

// fetchSkippingCorrupt is like fetchPage, but reads one key at a time and treats corrupt records as
// missing.
func (s *Store) fetchSkippingCorrupt(ctx context.Context, r *readPipeline, keys []string) ([]core.Record, error) {
	var page []core.Record
	size := 0
	for _, k := range keys {
		recs, err := s.fetch(ctx, r, core.GetQuery{Keys: []string{k}})
		if errors.Is(err, errCorrupt) {
			recs, err = []core.Record{{Key: k}}, nil
		}
		if err != nil {
			return nil, err
		}
		page = append(page, recs...)
		if size += len(recs[0].State); size > table.PageBytes {
			break
		}
	}
	return page, nil
}
