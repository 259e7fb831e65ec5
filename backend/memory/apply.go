package memory

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/backend/internal/table"
	"github.com/belfry-io/belfry/core"
)

// server is the server name that Apply reports. It never changes, because the data cannot outlive
// the process.
const server = "memory"

// Apply implements [core.Store].
func (s *Store) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if err := s.ready(ctx, "apply"); err != nil {
		return core.Applied{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data.mu.Lock()
	defer s.data.mu.Unlock()
	if s.data.rolledBack(s.generation) {
		s.data.refused = now()
		return core.Applied{}, fmt.Errorf("apply: the store's current epoch is %s: %w", s.data.epochName(), core.ErrEpoch)
	}
	results, err := s.data.apply(ops)
	if err != nil {
		return core.Applied{}, fmt.Errorf("apply: %w", err)
	}
	s.generation = s.data.generation
	return core.Applied{
		Results: results,
		Now:     s.data.table.Now(),
		Epoch:   s.data.epochName(),
		Server:  server,
	}, nil
}

// RewriteIncidents implements [core.IncidentRewriter].
func (s *Store) RewriteIncidents(ctx context.Context, entries []core.Entry) error {
	if err := s.ready(ctx, "rewrite incidents"); err != nil {
		return err
	}
	s.data.mu.Lock()
	defer s.data.mu.Unlock()
	return s.data.table.RewriteIncidents(entries)
}

// apply applies the operations, except those computed from another server's records. The caller
// must hold the lock.
func (d *data) apply(ops []core.Op) ([]core.Result, error) {
	foreign := 0
	for i := range ops {
		if forOtherServer(&ops[i]) {
			foreign++
		}
	}
	if foreign == 0 {
		results, err := d.table.Apply(ops, now())
		if err == nil {
			d.feed.Announce(ops, results)
		}
		return results, err
	}
	return d.applyOwn(ops, len(ops)-foreign)
}

// applyOwn applies the n operations that belong to this server and fails the others with
// [core.ErrMoved].
func (d *data) applyOwn(ops []core.Op, n int) ([]core.Result, error) {
	if err := table.CheckBatch(ops); err != nil {
		return nil, err
	}
	own := make([]core.Op, 0, n)
	for i := range ops {
		if !forOtherServer(&ops[i]) {
			own = append(own, ops[i])
		}
	}
	done, err := d.apply(own)
	if err != nil {
		return nil, err
	}
	results := make([]core.Result, len(ops))
	for i := range ops {
		if forOtherServer(&ops[i]) {
			results[i].Err = core.ErrMoved
			continue
		}
		results[i], done = done[0], done[1:]
	}
	return results, nil
}

// forOtherServer reports whether op was computed from another server's records.
func forOtherServer(op *core.Op) bool { return op.Server != "" && op.Server != server }
