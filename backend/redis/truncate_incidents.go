package redis

import (
	"context"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	truncatePageSize = 128       // incidents read per request; 2 MiB if all have the maximum size
	truncateInterval = time.Hour // repeated because version 0.1.0 pods may still be writing long incidents
)

// truncateIncidents shortens the incidents written by version 0.1.0, which can be up to 16 KiB
// each. It repeats every truncateInterval until a pass finds none.
func (s *Store) truncateIncidents(ctx context.Context) {
	for ctx.Err() == nil {
		found := false
		for partition := range s.layout.partitions() {
			long, err := s.truncatePartition(ctx, partition)
			found = found || long || err != nil
		}
		if !found {
			return
		}
		ctxtime.Sleep(ctx, truncateInterval)
	}
}

// truncatePartition shortens the long incidents of one partition and reports whether it found any.
func (s *Store) truncatePartition(ctx context.Context, partition int) (found bool, err error) {
	key, tag := s.layout.incidents(partition), s.layout.tagOf(partition)
	for from := int64(0); ; from += truncatePageSize {
		page, err := read(ctx, s, func(ctx context.Context, r *readPipeline) ([]goredis.Z, error) {
			cmd := r.of(ctx, tag).ZRangeWithScores(ctx, key, from, from+truncatePageSize-1)
			err := r.exec(ctx)
			return cmd.Val(), err
		})
		if err != nil || len(page) == 0 {
			return found, err
		}
		args := truncateArgs(page)
		if len(args) == 0 {
			continue
		}
		found = true
		if err := s.replaceIncidents(ctx, map[int][]any{partition: args}); err != nil {
			return found, err
		}
	}
}

// truncateArgs returns the arguments of replace_incidents.lua for the incidents in page that are
// too long.
func truncateArgs(page []goredis.Z) []any {
	var args []any
	for _, z := range page {
		member, _ := z.Member.(string)
		e, err := parseIncident(member, time.Time{})
		if err != nil {
			continue
		}
		if short := core.ShortIncident(e.Data); len(short) < len(e.Data) {
			e.Data = short
			args = append(args, member, strconv.FormatFloat(z.Score, 'f', -1, 64), incidentMember(e.Key, &e))
		}
	}
	return args
}
