package core

import (
	"context"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/migrate"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A store does not always protect itself from an undo. Raft and Redis let existing records grow beyond
// their limit, and a full etcd stops all scheduling.

// requireRoomForUndo returns ErrFull unless all compact tasks fit into the store as JSON.
func (s *Scheduler) requireRoomForUndo(ctx context.Context) error {
	space, err := s.Space(ctx)
	if err != nil || space.Limit == 0 {
		return err
	}
	var needed int64
	for page, err := range s.pagesToExpand(ctx) {
		if err != nil {
			return err
		}
		needed += expansionOf(page, space.Cost)
	}
	return requireRoom(space, needed)
}

// requireRoomForPage repeats the check for one page, because clients keep adding tasks during an undo.
func (s *Scheduler) requireRoomForPage(ctx context.Context, page []Record) error {
	space, err := s.Space(ctx)
	if err != nil || space.Limit == 0 {
		return err
	}
	return requireRoom(space, expansionOf(page, space.Cost))
}

// expansionOf estimates the bytes by which the store grows when the records are rewritten as JSON.
func expansionOf(recs []Record, cost SpaceCost) (bytes int64) {
	for i := range recs {
		expanded := step.Expand(recs[i])
		bytes += migrate.SpaceCost(cost).OfRewrite(&recs[i], &expanded)
	}
	return bytes
}

func requireRoom(space Space, needed int64) error {
	free := max(0, space.Limit-space.Used)
	if needed <= free {
		return nil
	}
	return fmt.Errorf("%w: the tasks need about %.1f MiB more in the older format, but only %.1f MiB are free; "+
		"delete tasks, let them run and expire, or increase the store's capacity, and then repeat the command",
		ErrFull, float64(needed)/mebibyte, float64(free)/mebibyte)
}
