package audit

import (
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// Trim removes the expired entries, and the surplus entries of the subjects that have changed
// since the given time.
func (l *Log) Trim(ctx context.Context, since, now clock.Micros) error {
	expired := storetype.DueQuery{Queue: keyspace.AuditQueue, From: (auditEpoch - now + auditRetention).Time(), Limit: auditPage}
	for page, err := range l.client.IndexPages(ctx, expired) {
		if err == nil {
			err = l.removeAudit(ctx, storeio.KeysOf(page))
		}
		if err != nil {
			return err
		}
	}

	recent := storetype.DueQuery{Queue: keyspace.AuditQueue, To: (auditEpoch - since).Time(), Limit: storetype.MaxBatch}
	for page, err := range l.client.IndexPages(ctx, recent) {
		if err != nil {
			return err
		}
		lists := storeio.KeysOf(page)
		for i, key := range lists {
			lists[i] = key[:strings.Index(key, auditMark)+len(auditMark)+1] // the subject and the class
		}
		slices.Sort(lists)
		for _, prefix := range slices.Compact(lists) {
			keys, err := l.listKeys(ctx, prefix)
			if err == nil {
				err = l.removeAudit(ctx, keys[min(len(keys), maxAuditEdits):])
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *Log) removeAudit(ctx context.Context, keys []string) error {
	for keys := range slices.Chunk(keys, auditPage) {
		entries, recs, err := l.readAudit(ctx, keys)
		if err == nil && l.Keep != nil {
			err = l.Keep(ctx, slices.DeleteFunc(entries, func(e admintype.AuditEntry) bool { return e.ID == "" }))
		}
		if err != nil {
			return err
		}
		var ops []storetype.Op
		for i := range recs {
			if recs[i].Version != 0 && !meta.IsSealed(recs[i].State) {
				ops = append(ops, storetype.Op{Old: recs[i], Delete: true})
			}
		}
		if _, err := l.client.Persistent().Apply(ctx, ops); err != nil {
			return err
		}
	}
	return nil
}
