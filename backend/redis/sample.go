package redis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

var _ core.DueSampler = (*Store)(nil)

// SampleDue implements [core.DueSampler] for the ranges whose stripes share one sorted set.
func (s *Store) SampleDue(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if !s.layout.onlyGroups(q) {
		return nil, errors.ErrUnsupported
	}
	recs, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (all []core.Record, err error) {
		entries, err := s.sampleEntries(ctx, r, q)
		for err == nil && len(entries) > 0 {
			var recs []core.Record
			var used int
			recs, used, err = s.dueRecords(ctx, r, q, entries)
			all, entries = append(all, recs...), entries[used:]
		}
		return all, err
	})
	switch {
	case err != nil:
		return nil, fmt.Errorf("sample: %w", err)
	case len(recs) == 0: // the entries may still be in the striped indexes
		return nil, errors.ErrUnsupported
	}
	return recs, nil
}

// sampleEntries divides a range of the group index into q.Limit parts with equally many entries, and
// returns a random entry of each part.
func (s *Store) sampleEntries(ctx context.Context, r *readPipeline, q core.DueQuery) ([]entry, error) {
	index := s.layout.groups()
	before := r.of(ctx, metaTag).ZCount(ctx, index, "-inf", "("+micros(q.From))
	within := r.of(ctx, metaTag).ZCount(ctx, index, micros(q.From), upperBound(q))
	if err := r.exec(ctx); err != nil {
		return nil, err
	}
	size := within.Val()
	parts := min(size, int64(q.Limit))
	var cmds []*goredis.ZSliceCmd
	for i := range parts {
		first, end := i*size/parts, (i+1)*size/parts
		rank := before.Val() + first + rand.N(end-first)
		cmds = append(cmds, r.of(ctx, metaTag).ZRangeWithScores(ctx, index, rank, rank))
	}
	err := r.exec(ctx)
	var entries []entry
	for _, cmd := range cmds {
		for _, z := range cmd.Val() {
			key, _ := z.Member.(string)
			entries = append(entries, entry{z.Score, key})
		}
	}
	return entries, err
}
