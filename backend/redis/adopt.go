package redis

import (
	"context"
	"fmt"
	"slices"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/internal/base/epochid"
)

// Adopt tells the store to accept its current data as valid, for example after the data was rolled
// back. Adopt starts a new epoch (a generation of the store's data) and returns the new epoch's ID.
//
// Another client switches to the new epoch automatically if its own epoch is one of the following:
//   - the epoch that was recorded in Redis before Adopt was called
//   - the epoch that this Store was using before Adopt was called
//
// A client that switches gets [core.ErrEpoch] from one call. Its later calls work normally.
//
// If Adopt fails, call it again. The failed attempt may have updated only some shards of a Redis
// Cluster, or may have reached fewer replicas than [Confirm] requires.
func (s *Store) Adopt(ctx context.Context) (string, error) {
	reported, err := s.reportedLoss(ctx)
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	return s.adopt(ctx, reported.until, "")
}

// adopt starts a new epoch. lostUntil is when a pod last used the lost data, or zero if that is
// unknown. If alert is not empty, [Store.Check] reports it for an hour.
func (s *Store) adopt(ctx context.Context, lostUntil time.Time, alert string) (string, error) {
	s.mu.Lock()
	known := slices.Clone(s.known.byPartition)
	s.mu.Unlock()
	epoch := table.NewEpoch()
	if !lostUntil.IsZero() && known[0].id != "" {
		epoch = epochid.AfterLoss(known[0].id, lostUntil)
	}
	adopted, err := read(ctx, s, func(ctx context.Context, r *readPipeline) ([]epochState, error) {
		return s.writeEpoch(ctx, r, epoch, alert, known)
	})
	if err != nil {
		return "", fmt.Errorf("adopt: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known.byPartition, s.epochCheck.failing = adopted, false
	s.known.updateName()
	return epoch, nil
}

// writeEpoch writes the new epoch to every partition, and waits for the replicas. It is safe to
// repeat.
func (s *Store) writeEpoch(ctx context.Context, r *readPipeline, epoch, alert string, known []epochState) ([]epochState, error) {
	cmds := make([]*goredis.Cmd, len(known))
	for partition, k := range known {
		cmds[partition] = r.of(ctx, s.layout.tagOf(partition)).Eval(ctx, adoptScript, []string{s.layout.epoch(partition)}, epoch, k.id, alert)
	}
	replications := r.addReplications(ctx)
	if err := r.exec(ctx); err != nil && !commandUnavailable(err) {
		return nil, err
	}
	adopted := make([]epochState, len(known))
	for partition, cmd := range cmds {
		reply, err := cmd.StringSlice()
		if err != nil {
			return nil, err
		}
		n, err := parseCommit(reply)
		if err != nil {
			return nil, err
		}
		adopted[partition] = epochState{id: epoch, commit: n, runID: r.view.of(s.layout.tagOf(partition)).server.runID}
	}
	for _, replication := range replications {
		replication.review()
		if _, err := replication.await(ctx); err != nil {
			return nil, err
		}
	}
	return adopted, nil
}

// addReplications ends each node's pipeline with the commands that wait for its replicas.
func (r *readPipeline) addReplications(ctx context.Context) (added []*replication) {
	for i, p := range r.pipes {
		if p == nil {
			continue
		}
		replication := r.store.newReplication(ctx, r.view, r.view.nodes[i], true)
		for _, cmd := range replication.appendTo(nil) {
			_ = p.Process(ctx, cmd) // errors are stored in the command
		}
		added = append(added, replication)
	}
	return added
}
