package core

import (
	"context"
	"slices"
	"strings"
	"time"
)

const (
	auditTrimDelay    = time.Minute // how long after a new entry the log is trimmed
	auditTrimInterval = time.Hour   // how often the log is trimmed otherwise
)

// auditDuty keeps the audit log within its limits (R35). A pod with an archive comes first, because
// any other pod would discard the entries.
func (h *schedulerHost) auditDuty() duty {
	hasArchive := func(info *podInfo) bool { return info.ArchivesAudit }
	knowsAudit := func(info *podInfo) bool { return info.Migrates } // both features came with the same version
	since := h.s.clock.storeTime() - day
	trim := func(ctx context.Context) time.Duration {
		now := h.s.clock.storeTime()
		if h.pod.storeMove().hasAllJobs() && h.s.trimAudit(ctx, since, now) == nil { // after an error, the next turn covers the same entries
			since = now - minute
		}
		return afterInterval
	}
	return duty{On: onePod(hasArchive, knowsAudit), Interval: auditTrimInterval, Wake: h.auditAdded, WakeDelay: auditTrimDelay, Run: trim}
}

// trimAudit removes the expired entries, and the surplus entries of the subjects that have changed since
// the given time.
func (s *Scheduler) trimAudit(ctx context.Context, since, now micros) error {
	for page, err := range s.calls.indexPages(ctx, DueQuery{Queue: auditQueue, From: (auditEpoch - now + auditRetention).time(), Limit: auditPage}) {
		if err == nil {
			err = s.removeAudit(ctx, keysOf(page))
		}
		if err != nil {
			return err
		}
	}
	for page, err := range s.calls.indexPages(ctx, DueQuery{Queue: auditQueue, To: (auditEpoch - since).time(), Limit: MaxBatch}) {
		if err != nil {
			return err
		}
		lists := keysOf(page)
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
			if recs[i].Version != 0 && !isSealed(recs[i].State) {
				ops = append(ops, Op{Old: recs[i], Delete: true})
			}
		}
		if _, err := s.calls.persistent().apply(ctx, ops); err != nil {
			return err
		}
	}
	return nil
}
