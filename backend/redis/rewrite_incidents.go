package redis

import (
	"context"
	"fmt"
	"strings"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

var _ core.IncidentRewriter = (*Store)(nil)

// RewriteIncidents implements [core.IncidentRewriter].
func (s *Store) RewriteIncidents(ctx context.Context, entries []core.Entry) error {
	args, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (map[int][]any, error) {
		return s.rewriteArgs(ctx, r, entries)
	})
	if err == nil && len(args) > 0 {
		err = s.replaceIncidents(ctx, args)
	}
	if err != nil {
		return fmt.Errorf("rewrite incidents: %w", err)
	}
	return nil
}

// rewriteArgs finds the stored incidents, and returns the arguments of replace_incidents.lua by partition.
func (s *Store) rewriteArgs(ctx context.Context, r *readPipeline, entries []core.Entry) (map[int][]any, error) {
	cmds := make([]*goredis.StringSliceCmd, len(entries))
	for i, e := range entries {
		partition := s.layout.partitionOf(shardOf(e.Key))
		at := &goredis.ZRangeBy{Min: micros(e.Time), Max: micros(e.Time)}
		cmds[i] = r.of(ctx, s.layout.tagOf(partition)).ZRangeByScore(ctx, s.layout.incidents(partition), at)
	}
	if err := r.exec(ctx); err != nil {
		return nil, err
	}

	args := map[int][]any{}
	for i, e := range entries {
		partition := s.layout.partitionOf(shardOf(e.Key))
		prefix := incidentMember(e.Key, &core.Entry{Slot: e.Slot})
		for _, member := range cmds[i].Val() {
			if strings.HasPrefix(member, prefix) {
				args[partition] = append(args[partition], member, micros(e.Time), incidentMember(e.Key, &e))
			}
		}
	}
	return args, nil
}

// replaceIncidents runs replace_incidents.lua in each partition that has arguments. The script is
// idempotent, so it can be retried like a read.
func (s *Store) replaceIncidents(ctx context.Context, args map[int][]any) error {
	_, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (any, error) {
		for partition := range args {
			r.of(ctx, s.layout.tagOf(partition)).Eval(ctx, replaceIncidentsScript, []string{s.layout.incidents(partition)}, args[partition]...)
		}
		return nil, r.exec(ctx)
	})
	return err
}
