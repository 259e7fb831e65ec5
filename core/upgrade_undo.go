package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// UndoUpgrade returns the store to level 1, so that pods of version 0.4.0 can use it. It rewrites
// the tasks as JSON, which takes about 500 more bytes for each, while pods and clients keep working.
// If it is interrupted, call it again. It needs [RoleAdmin]. It returns [ErrMigrating] during a
// migration or a restore, and [ErrFull] if a [SpaceReporter] has too little room for the larger tasks.
func (s *Scheduler) UndoUpgrade(ctx context.Context) error {
	if _, err := s.beginLevelChange(ctx); err != nil {
		return err
	}
	if err := s.requireRoomForUndo(ctx); err != nil {
		return err
	}
	var undo string
	err := s.client.EditSettings(ctx, func(m *meta.Settings) error {
		m.Undo = cmp.Or(m.Undo, keyspace.NewID())
		undo = m.Undo
		return requireNoTransfer(m.Move)
	})
	if err != nil {
		return err
	}

	// After this time, a client that still creates a compact task converts it in recheckEncoding.
	ctxtime.Sleep(ctx, storeio.MoveSettle)
	if err := s.expandAllTasks(ctx); err != nil {
		return fmt.Errorf("cannot rewrite the tasks for level %d: %w", meta.FirstLevel, err)
	}
	if err := s.client.SetLayout(ctx, meta.FirstLevel); err != nil {
		return err
	}
	return s.recordLevel(ctx, meta.FirstLevel, "downgraded", func(m *meta.Settings) error {
		if m.Level > meta.FirstLevel && m.Undo != undo {
			return fmt.Errorf("%w: the upgrade was finished again meanwhile; to undo it, repeat the command", ErrConflict)
		}
		return requireNoTransfer(m.Move)
	})
}

// requireNoTransfer fails if records are entering or leaving the store, because a scan would miss some.
func requireNoTransfer(move *meta.Move) error {
	if move.HasAllJobs() || move.Role == meta.RoleStandby {
		return nil
	}
	return fmt.Errorf("%w; finish or abandon the migration or restore, and then undo the upgrade", ErrMigrating)
}

func (s *Scheduler) expandAllTasks(ctx context.Context) error {
	for page, err := range s.pagesToExpand(ctx) {
		if err != nil {
			return err
		}
		if err := s.requireRoomForPage(ctx, page); err != nil {
			return err
		}
		if err := s.expandTasks(ctx, storeio.Update{Known: page}); err != nil {
			return err
		}
	}
	return nil
}

// pagesToExpand returns an iterator over the records that an undo must rewrite. No page is empty.
func (s *Scheduler) pagesToExpand(ctx context.Context) iter.Seq2[[]Record, error] {
	return func(yield func([]Record, error) bool) {
		query := ListQuery{Prefix: keyspace.JobPrefix, Limit: MaxBatch, Spec: true}
		for page, err := range storeio.ListPages(ctx, s.store.List, query) {
			page = slices.DeleteFunc(slices.Clone(page), func(rec Record) bool { return !needsExpansion(&rec) })
			if (len(page) > 0 || err != nil) && !yield(page, err) {
				return
			}
		}
	}
}

func needsExpansion(rec *Record) bool { return step.IsCompact(rec) && !meta.IsSealed(rec.State) }

// expandTasks rewrites the compact records among those of an update as JSON.
func (s *Scheduler) expandTasks(ctx context.Context, u storeio.Update) error {
	u.WithSpec = true
	u.Guard = storeio.Unguarded
	u.Change = func(_ int, rec *Record, _ *meta.Move) (*Op, error) {
		if !needsExpansion(rec) {
			return storeio.NoWrite()
		}
		return &Op{New: step.Expand(*rec)}, nil
	}
	return s.client.Update(ctx, u)
}

// recheckEncoding follows the writes of some requests. If the upgrade was undone after the client
// had read the level, a compact task may have been created too late for the scan.
func (s *Scheduler) recheckEncoding(ctx context.Context, requests ...*request) error {
	if !slices.ContainsFunc(requests, func(req *request) bool { return req.next.Compact }) {
		return nil
	}
	settings, err := s.client.SettingsAfterWrite(ctx)
	if err != nil || settings.CompactsTasks() {
		return err
	}
	var keys []string
	for _, req := range requests {
		keys = append(keys, keyspace.JobPrefix+req.id)
	}
	slices.Sort(keys)
	if err := s.expandTasks(ctx, storeio.Update{Keys: slices.Compact(keys)}); err != nil {
		return errors.Join(ErrUncertain, fmt.Errorf("older pods may be unable to read the task, so run belfry upgrade undo again: %w", err))
	}
	return nil
}
