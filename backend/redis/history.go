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

// Log implements [core.Store].
func (s *Store) Log(ctx context.Context, q core.LogQuery) ([]core.Entry, error) {
	if err := table.CheckLimit(q.Limit); err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	entries, err := read(ctx, s, func(ctx context.Context, r *readPipeline) ([]core.Entry, error) {
		if q.Key == "" {
			return s.incidents(ctx, r, q)
		}
		return s.recordLog(ctx, r, q)
	})
	if err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	return entries, nil
}

// recordLog returns a page of one record's history. It reads the whole ring buffer, which has at
// most 200 entries.
func (s *Store) recordLog(ctx context.Context, r *readPipeline, q core.LogQuery) ([]core.Entry, error) {
	cmd := r.of(ctx, shardOf(q.Key)).HGetAll(ctx, s.layout.log(q.Key))
	if err := r.exec(ctx); err != nil {
		return nil, err
	}
	ring := cmd.Val()
	entries := make([]core.Entry, 0, len(ring))
	for slot, v := range ring {
		e, err := parseEntry(q.Key, slot, v)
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
// each step from the entries read so far.
func (s *Store) incidents(ctx context.Context, r *readPipeline, q core.LogQuery) ([]core.Entry, error) {
	var (
		entries []core.Entry
		last    entry // sorted set member of the last element of entries
		parts   = s.layout.partitions()
		scan    = incidentScan{offsets: make([]int, parts), step: max(128/parts, 16)}
		read    = 0
		size    = 0
	)
	if scan.upper = "+inf"; !q.Before.IsZero() {
		scan.upper = micros(q.Before)
	}
	// Read one extra entry to detect whether the page would split entries that have the same time
	// and key.
	for more := true; more && len(entries) <= q.Limit && size < table.PageBytes; {
		members, err := scan.next(ctx, s, r)
		if err != nil {
			return nil, err
		}
		more = scan.more
		for _, at := range members {
			e, err := parseIncident(at.key, table.Time(int64(at.score)))
			if err != nil {
				return nil, err
			}
			// A concurrent insert shifts the offsets, so skip members that were already read.
			if table.Before(&e, q) && (len(entries) == 0 || compareEntries(at, last) < 0) {
				entries, last = append(entries, e), at
				size += len(e.Key) + len(e.Data)
			}
		}
		read += len(members)
		scan.step = min(4*scan.step, 4096, max(16, (table.PageBytes-size)*read/max(size, 1)/parts))
	}
	slices.SortStableFunc(entries, table.NewestFirst)
	return table.CutLog(entries, q.Limit), nil
}

// An incidentScan iterates over the incidents of all partitions, newest first.
type incidentScan struct {
	upper   string // upper bound on the incident time
	step    int    // number of members to request from each partition
	offsets []int  // number of members already returned from each partition
	more    bool   // more members may follow
}

// next returns the next members, newest first. Each entry's score is the time of the incident.
func (n *incidentScan) next(ctx context.Context, s *Store, r *readPipeline) ([]entry, error) {
	cmds := make([]*goredis.ZSliceCmd, len(n.offsets))
	for partition, offset := range n.offsets {
		cmds[partition] = r.of(ctx, s.layout.tagOf(partition)).ZRangeArgsWithScores(ctx, goredis.ZRangeArgs{
			Key: s.layout.incidents(partition), Start: n.upper, Stop: "-inf", ByScore: true, Rev: true,
			Offset: int64(offset), Count: int64(n.step),
		})
	}
	if err := r.exec(ctx); err != nil {
		return nil, err
	}
	m := remote.Merge[entry]{Limit: n.step * len(cmds), Compare: func(a, b entry) int { return compareEntries(b, a) }}
	for _, cmd := range cmds {
		part := make([]entry, len(cmd.Val()))
		for i, z := range cmd.Val() {
			part[i].score = z.Score
			part[i].key, _ = z.Member.(string)
		}
		m.Add(part, len(part) == n.step)
	}
	members, more := m.Result()
	n.more = more
	for _, at := range members {
		key, _, _ := strings.Cut(at.key, "\x00")
		n.offsets[s.layout.partitionOf(shardOf(key))]++
	}
	return members, nil
}
