package redis

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core"
)

var _ core.Upgrader = (*Store)(nil)

// SetLevel implements [core.Upgrader]. From level 2 on, a single server keeps the waiting tasks of
// all groups in one sorted set. A cluster has the same layout at every level.
func (s *Store) SetLevel(ctx context.Context, level int) (done bool, err error) {
	if s.layout.cluster {
		return true, nil
	}
	done, err = read(ctx, s, func(ctx context.Context, r *readPipeline) (bool, error) {
		if level >= groupFormat {
			more, err := s.gather(ctx, r, "2")
			return !more, err
		}
		return s.scatter(ctx, r)
	})
	if err != nil {
		return false, fmt.Errorf("set level %d: %w", level, err)
	}
	return done, nil
}

// scatter sets format 1, and moves some entries of the group index back to the striped indexes.
func (s *Store) scatter(ctx context.Context, r *readPipeline) (done bool, err error) {
	if _, err := s.gather(ctx, r, "1"); err != nil {
		return false, err
	}
	keys := r.of(ctx, metaTag).ZRange(ctx, s.layout.groups(), 0, int64(s.groups.batch-1))
	if err := r.exec(ctx); err != nil {
		return false, err
	}
	_, err = s.repair(ctx, r, keys.Val())
	return len(keys.Val()) < s.groups.batch, err
}

// HasLevel implements [core.Upgrader].
func (s *Store) HasLevel(ctx context.Context, level int) (bool, error) {
	if s.layout.cluster {
		return true, nil
	}
	has, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (bool, error) {
		pipe := r.of(ctx, metaTag)
		format2 := pipe.HExists(ctx, s.layout.epoch(0), "format")
		gathered := pipe.HExists(ctx, s.layout.epoch(0), "gathered")
		entries := pipe.ZCount(ctx, s.layout.groups(), "-inf", "+inf")
		err := r.exec(ctx)
		if level >= groupFormat {
			return gathered.Val(), err
		}
		return !format2.Val() && entries.Val() == 0, err
	})
	if err != nil {
		return false, fmt.Errorf("read the level: %w", err)
	}
	return has, nil
}
