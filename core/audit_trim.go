package core

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

const (
	auditTrimDelay    = time.Minute // how long after a new entry the log is trimmed
	auditTrimInterval = time.Hour   // how often the log is trimmed otherwise
)

// ArchiveAudit makes the pod pass audit entries to keep before it removes them from the store. If
// keep returns an error, the entries stay. While any pod has such a function, the other pods remove
// no entries. Call ArchiveAudit before [Scheduler.Run].
func (s *Scheduler) ArchiveAudit(keep func(context.Context, []AuditEntry) error) {
	s.archiveAudit = keep
}

// auditDuty keeps the audit log within its limits (R35). A pod with an archive comes first, because
// any other pod would discard the entries.
func (h *podHost) auditDuty() duty.Duty {
	hasArchive := func(info *fleet.Info) bool { return info.ArchivesAudit }
	anyPod := func(*fleet.Info) bool { return true }
	since := h.scheduler.clock.StoreTime() - clock.Day
	trim := func(ctx context.Context) time.Duration {
		now := h.scheduler.clock.StoreTime()
		if !h.pod.Status().Move().HasAllJobs() {
			return duty.AfterInterval
		}
		if err := h.scheduler.trimAudit(ctx, since, now); err == nil { // after an error, the next round covers the same entries
			since = now - clock.Minute
		}
		return duty.AfterInterval
	}
	return duty.Duty{
		On:        duty.OnePod(hasArchive, anyPod),
		Interval:  auditTrimInterval,
		Wake:      h.auditAdded,
		WakeDelay: auditTrimDelay,
		Run:       trim,
	}
}

// trimAudit removes the expired entries, and the surplus entries of the subjects that have changed
// since the given time.
func (s *Scheduler) trimAudit(ctx context.Context, since, now clock.Micros) error {
	expired := DueQuery{Queue: keyspace.AuditQueue, From: (auditEpoch - now + auditRetention).Time(), Limit: auditPage}
	for page, err := range s.client.IndexPages(ctx, expired) {
		if err == nil {
			err = s.removeAudit(ctx, storeio.KeysOf(page))
		}
		if err != nil {
			return err
		}
	}

	recent := DueQuery{Queue: keyspace.AuditQueue, To: (auditEpoch - since).Time(), Limit: MaxBatch}
	for page, err := range s.client.IndexPages(ctx, recent) {
		if err != nil {
			return err
		}
		lists := storeio.KeysOf(page)
		for i, key := range lists {
			lists[i] = key[:strings.Index(key, auditMark)+len(auditMark)+1] // the subject and the class
		}
		slices.Sort(lists)
		for _, prefix := range slices.Compact(lists) {
			keys, err := s.listKeys(ctx, prefix)
			if err == nil {
				err = s.removeAudit(ctx, keys[min(len(keys), maxAuditEdits):])
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Scheduler) removeAudit(ctx context.Context, keys []string) error {
	for keys := range slices.Chunk(keys, auditPage) {
		entries, recs, err := s.readAudit(ctx, keys)
		if err == nil && s.archiveAudit != nil {
			err = s.archiveAudit(ctx, slices.DeleteFunc(entries, func(e AuditEntry) bool { return e.ID == "" }))
		}
		if err != nil {
			return err
		}
		var ops []Op
		for i := range recs {
			if recs[i].Version != 0 && !meta.IsSealed(recs[i].State) {
				ops = append(ops, Op{Old: recs[i], Delete: true})
			}
		}
		if _, err := s.client.Persistent().Apply(ctx, ops); err != nil {
			return err
		}
	}
	return nil
}
