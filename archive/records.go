package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// listRecords returns the store's records whose keys have a prefix.
func listRecords(ctx context.Context, store core.Store, prefix string) ([]core.Record, error) {
	var all []core.Record
	q := core.ListQuery{Prefix: prefix, Limit: core.MaxBatch}
	for {
		page, err := store.List(ctx, q)
		if err != nil {
			return nil, fmt.Errorf("look up the archive in the store: %w", err)
		}
		if len(page) == 0 {
			return all, nil
		}
		all = append(all, page...)
		q.After = page[len(page)-1].Key
	}
}

// applyOne writes or deletes one record.
func applyOne(ctx context.Context, store core.Store, op *core.Op) error {
	applied, err := store.Apply(ctx, []core.Op{*op})
	if err == nil {
		err = applied.Results[0].Err
	}
	if err != nil {
		return fmt.Errorf("write the record %s: %w", op.Old.Key, err)
	}
	return nil
}

func deleteRecord(ctx context.Context, store core.Store, rec *core.Record) error {
	return applyOne(ctx, store, &core.Op{Old: *rec, Delete: true})
}

func podsIn(ctx context.Context, store core.Store) ([]core.Pod, error) {
	s, err := core.New(store, nil)
	if err != nil {
		return nil, err
	}
	return s.Pods(ctx)
}

// silentAfter is the time without a heartbeat after which a pod may have been killed. Its session
// lasts longer, but other pods take over its jobs at about this time.
const silentAfter = 2 * time.Second

// respondingPods returns the pods that have sent a heartbeat recently.
func respondingPods(ctx context.Context, store core.Store) ([]core.Pod, error) {
	s, err := core.New(store, nil)
	if err != nil {
		return nil, err
	}
	now, err := s.Now(ctx)
	if err != nil {
		return nil, err
	}
	pods, err := s.Pods(ctx)
	return slices.DeleteFunc(pods, func(p core.Pod) bool { return now.Sub(p.Beat) > silentAfter }), err
}
