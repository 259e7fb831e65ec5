package redis

import (
	"context"
	"errors"
	"fmt"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

var _ core.DueCounter = (*Store)(nil)

// CountDue implements [core.DueCounter]. It normally takes one round trip, with a ZCOUNT for each
// due index. The tasks of groups can be counted only for all stripes together.
func (s *Store) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	q.Limit = 1 // a count has no limit, but CheckDue needs one
	if err := table.CheckDue(&q); err != nil {
		return 0, fmt.Errorf("count: %w", err)
	}
	groups := s.layout.reachesGroups(q)
	if groups && (len(q.Stripes) < shards || q.Stripes[shards-1] != shards-1) {
		return 0, fmt.Errorf("count some stripes of the group index: %w", errors.ErrUnsupported)
	}
	total, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (int, error) {
		if groups {
			return s.countGroups(ctx, r, q)
		}
		var cmds []*goredis.IntCmd
		for _, n := range s.layout.dueIndexes(q.Stripes) {
			pipe := r.of(ctx, s.layout.tagOfIndex(n))
			cmds = append(cmds, pipe.ZCount(ctx, s.layout.due(n, q.Queue), micros(q.From), "("+micros(q.To)))
		}
		if err := r.exec(ctx); err != nil {
			return 0, err
		}
		sum := 0
		for _, cmd := range cmds {
			n, err := cmd.Result()
			if err != nil {
				return 0, err
			}
			sum += int(n)
		}
		return sum, nil
	})
	if err != nil {
		return 0, fmt.Errorf("count: %w", err)
	}
	return total, nil
}

// countGroups counts a range that can have entries in the group index.
func (s *Store) countGroups(ctx context.Context, r *readPipeline, q core.DueQuery) (int, error) {
	from, upper := micros(q.From), "("+micros(q.To)
	reply, ok, err := s.readGroups(ctx, r, q, s.groups.count, from, upper)
	if err == nil && !ok {
		reply, err = r.script(ctx, s.groups.countAll, s.layout.mergedKeys(q), from, upper).Slice()
	}
	if len(reply) == 0 {
		return 0, err
	}
	sum, _ := reply[0].(int64)
	return int(sum), nil
}
