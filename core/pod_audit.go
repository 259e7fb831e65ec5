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

// trimAudit keeps the audit log within its limits until ctx ends (R35).
func (r *dueReader) trimAudit(ctx context.Context) {
	since := r.g.clock.storeTime() - day
	timer := time.NewTimer(auditTrimInterval)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-r.g.auditAdded:
			sleep(ctx, auditTrimDelay)
		}
		timer.Reset(auditTrimInterval)
		now := r.g.clock.storeTime()
		if ctx.Err() != nil || !r.refreshView() || r.g.shared.move.Load().public() != nil || !r.trimsAudit() {
			continue
		}
		if r.g.client.trimAudit(ctx, since, now) == nil { // after an error, the next pass covers the same entries
			since = now - minute
		}
	}
}

// trimsAudit reports whether this pod is the one that trims the log. Pods with an archive come first.
func (r *dueReader) trimsAudit() bool {
	i := slices.IndexFunc(r.view.all, func(p *peer) bool { return p.info.ArchivesAudit })
	if i < 0 {
		i = slices.IndexFunc(r.view.all, func(p *peer) bool { return p.info.Migrates })
	}
	return i >= 0 && r.view.all[i].ID == r.g.fleet.sessions.session().ID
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
