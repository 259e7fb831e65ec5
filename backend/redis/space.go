package redis

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/storetype"
)

var _ core.SpaceReporter = (*Store)(nil)

// Space implements [core.SpaceReporter]. A server's limit is its maxmemory setting, or the
// machine's memory if that setting is 0. A cluster spreads new records evenly, so its free space is
// that of its fullest primary times the number of primaries.
func (s *Store) Space(ctx context.Context) (core.Space, error) {
	all, err := s.serverInfos(ctx, nil)
	if err != nil {
		return core.Space{}, fmt.Errorf("space: %w", err)
	}
	space := spaceOf(all)
	// A key is in two hashes and two sorted sets, and jemalloc's size classes are up to 25% apart.
	space.Cost = storetype.SpaceCost{Record: 560, Entry: 150, KeyCopies: 4, SlackPercent: 28}
	return space, nil
}

func spaceOf(servers []serverInfo) core.Space {
	var space core.Space
	leastFree := math.Inf(1)
	for _, f := range servers {
		used, limit := f.number("used_memory"), cmp.Or(f.number("maxmemory"), f.number("total_system_memory"))
		space.Used += int64(used)
		if limit > 0 {
			leastFree = min(leastFree, max(0, limit-used))
			space.Low = space.Low || used >= nearLimit*limit
		}
	}
	if !math.IsInf(leastFree, 1) {
		space.Limit = space.Used + int64(leastFree)*int64(len(servers))
	}
	return space
}
