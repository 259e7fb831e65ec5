package migrate

import (
	"context"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/storetype"
)

// receiveOverrides adds the overrides in rec to those of the store, and waits until the live pods obey
// them. It must return before any job arrives (R54).
func (e *endpoint) receiveOverrides(ctx context.Context, rec *storetype.Record) error {
	arrived, err := decodeUnsealed[records.Overrides](rec)
	arrived.DropEnded(e.now())
	if err != nil || len(arrived) == 0 {
		return err
	}

	err = updateControl(ctx, e, keyspace.OverridesKey, func(list *records.Overrides) error {
		list.DropEnded(e.now())
		list.Put(arrived...)
		return list.CheckSize()
	})
	if err != nil {
		return err
	}
	stored, err := e.readMaintenance(ctx)
	if err != nil {
		return err
	}
	return e.awaitObeyed(ctx, func(p *fleet.Peer) bool {
		return p.Status.Overrides < stored.OverridesVersion
	})
}

// checkOverrides returns the warnings about the overrides that will be in effect after the migration, or
// an error if the target cannot store them.
func checkOverrides(list records.Overrides) (warnings []string, err error) {
	for i := range list {
		if o := &list[i]; o.Hold {
			warnings = append(warnings, fmt.Sprintf("the group %s stays on hold in the target; belfry groups clear releases it there", o.Group))
		}
	}
	return warnings, list.CheckSize()
}

// omitOverrides notes the overrides in rec that are not in effect in the store.
func (r *restorer) omitOverrides(ctx context.Context, rec *storetype.Record) error {
	own, err := r.readMaintenance(ctx)
	own.DropEnded(r.now())
	dumped, _ := decodeUnsealed[records.Overrides](rec) // an unreadable record is left out too
	dumped.DropEnded(r.now())
	for i := range dumped {
		text := dumped[i].String()
		if !slices.ContainsFunc(own.Overrides, func(o records.Override) bool { return o.String() == text }) {
			r.omitted = append(r.omitted, text)
		}
	}
	return err
}
