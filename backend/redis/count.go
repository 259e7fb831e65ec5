package redis

import (
	"context"
	"fmt"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

var _ core.DueCounter = (*Store)(nil)

// CountDue implements [core.DueCounter]. It takes one round trip, with a ZCOUNT for each due index.
func (s *Store) CountDue(ctx context.Context, q core.DueQuery) (int, error) {
	q.Limit = 1 // a count has no limit, but CheckDue needs one
	if err := table.CheckDue(&q); err != nil {
		return 0, fmt.Errorf("count: %w", err)
	}
	total, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (int, error) {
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
