package redis

import (
	"context"
	_ "embed" // for the scripts
	"errors"
	"fmt"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

var _ core.RollbackReporter = (*Store)(nil)

//go:embed scripts/report.lua
var reportScript string

//go:embed scripts/rollback.lua
var rollbackScript string

// A rollbackError reports that a partition has lost data. The client is rejected until the store is
// adopted.
type rollbackError struct {
	partition    int
	known, found epochState // by the client, and in the partition
	problem      string
}

func (e *rollbackError) Error() string { return core.ErrEpoch.Error() + ": " + e.problem }
func (*rollbackError) Unwrap() error   { return core.ErrEpoch }

// handleRollbacks reports the rollbacks among failed to the other clients, and adopts the store if a
// failover or a crash has caused them. It ignores errors, because the client's next request is
// refused and handled again.
func (s *Store) handleRollbacks(ctx context.Context, failed []failure) {
	var found []*rollbackError
	var lastUsed time.Time
	restored := false
	servers := map[*nodePool]serverInfo{}
	for _, f := range failed {
		e, ok := errors.AsType[*rollbackError](f.err)
		if !ok {
			continue
		}
		if _, read := servers[f.node]; !read {
			info, err := run(ctx, s, func(ctx context.Context) (serverInfo, error) {
				return readServerInfo(ctx, f.node.clientFor(ctx), []string{"appendfsync"})
			})
			if err != nil {
				return
			}
			servers[f.node] = info
		}
		found = append(found, e)
		if used := e.known.contact.serverTime; used.After(lastUsed) {
			lastUsed = used
		}
		restored = restored || !e.accidental(servers[f.node], time.Now())
	}
	if len(found) == 0 {
		return
	}
	if err := s.report(ctx, found, lastUsed, restored); err == nil && !restored {
		s.resume(ctx, found[0].problem, lastUsed)
	}
}

// report records rollbacks in the store. Only a pod reports when it last used the lost data, because
// the pods may have been stopped for a restore long after another client's last request.
func (s *Store) report(ctx context.Context, found []*rollbackError, lastUsed time.Time, restored bool) error {
	var used int64
	if s.isPod.Load() && !lastUsed.IsZero() {
		used = lastUsed.UnixMilli()
	}
	_, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (struct{}, error) {
		for _, e := range found {
			r.of(ctx, s.layout.tagOf(e.partition)).Eval(ctx, reportScript, []string{s.layout.epoch(e.partition)},
				e.known.id, e.problem, used, restored, core.RollbackReportTTL.Milliseconds())
		}
		return struct{}{}, r.exec(ctx)
	})
	return err
}

// Rollback implements [core.RollbackReporter].
func (s *Store) Rollback(ctx context.Context) (string, error) {
	problem, err := read(ctx, s, func(ctx context.Context, r *readPipeline) (string, error) {
		cmds := make([]*goredis.Cmd, s.layout.partitions())
		for partition := range cmds {
			cmds[partition] = r.of(ctx, s.layout.tagOf(partition)).Eval(ctx, rollbackScript, []string{s.layout.epoch(partition)}, core.RollbackReportTTL.Seconds())
		}
		if err := r.exec(ctx); err != nil {
			return "", err
		}
		for _, cmd := range cmds {
			if problem, err := cmd.Text(); problem != "" || err != nil {
				return problem, err
			}
		}
		return "", nil
	})
	if err != nil {
		return "", fmt.Errorf("cannot check whether the store was rolled back to older data: %w", err)
	}
	return problem, nil
}
