package redis

import (
	"context"
	_ "embed" // for the scripts
	"errors"
	"fmt"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/core"
)

var _ core.RollbackReporter = (*Store)(nil)

//go:embed scripts/report.lua
var reportScript string

//go:embed scripts/rollback.lua
var rollbackScript string

// A rollbackError reports that the store has lost data. The client is rejected until the store is
// adopted.
type rollbackError struct {
	partition int
	known     string // the client's epoch
	problem   string
}

func (e *rollbackError) Error() string { return core.ErrEpoch.Error() + ": " + e.problem }
func (*rollbackError) Unwrap() error   { return core.ErrEpoch }

// reportRollbacks records the rollbacks among failed in the store. It ignores errors, because the
// client's next request is refused and reported again.
func (s *Store) reportRollbacks(ctx context.Context, failed []failure) {
	var found []*rollbackError
	for _, f := range failed {
		if e, ok := errors.AsType[*rollbackError](f.err); ok {
			found = append(found, e)
		}
	}
	if len(found) == 0 {
		return
	}
	_, _ = read(ctx, s, func(ctx context.Context, r *readPipeline) (struct{}, error) {
		for _, e := range found {
			r.of(ctx, s.layout.tagOf(e.partition)).Eval(ctx, reportScript, []string{s.layout.epoch(e.partition)}, e.known, e.problem)
		}
		return struct{}{}, r.exec(ctx)
	})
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
