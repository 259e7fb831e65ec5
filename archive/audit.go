package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

const auditStream = "audit"

// KeepAudit stores entries of the audit log. Pass it to [admin.Client.ArchiveAudit].
func (w *Writer) KeepAudit(ctx context.Context, entries []admintype.AuditEntry) error {
	list := make([]Entry, len(entries))
	for i := range entries {
		data, err := json.Marshal(&entries[i])
		if err != nil {
			return fmt.Errorf("encode an audit entry: %w", err)
		}
		list[i] = Entry{ID: entries[i].ID, Time: entries[i].Time, Data: data}
	}
	return w.archive.Append(ctx, auditStream, list)
}

// Audit is like [admin.Client.Audit], but it also returns the entries in the archives of r. The argument r
// must be an [Archive], a [Finder] or nil. If an archive cannot be read, the last item is an error.
func Audit(ctx context.Context, s *core.Scheduler, r Reader, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error] {
	return func(yield func(admintype.AuditEntry, error) bool) {
		archives, missing := archivesOf(ctx, r)
		lists := []iter.Seq2[admintype.AuditEntry, error]{admin.New(s).Audit(ctx, q)}
		var unreadable error
		for _, a := range archives {
			lists = append(lists, unlessUnreadable(a, a.audit(ctx, q), &unreadable))
		}
		var at time.Time
		seen, left := map[string]bool{}, q.Limit // an entry is in both places until the store has removed it
		for e, err := range mergeNewestFirst(lists, compareAuditEntries) {
			if !e.Time.Equal(at) {
				at = e.Time
				clear(seen)
			}
			if err == nil && seen[e.ID] {
				continue
			}
			seen[e.ID] = true
			if left--; !yield(e, err) || err != nil || left == 0 {
				return
			}
		}
		if err := errors.Join(missing, unreadable); err != nil {
			yield(admintype.AuditEntry{}, err)
		}
	}
}

// archivesOf returns the readable archives of r, and an error if there are others.
func archivesOf(ctx context.Context, r Reader) ([]*Archive, error) {
	switch r := r.(type) {
	case *Archive:
		return []*Archive{r}, nil
	case *Finder:
		found, err := r.find(ctx)
		if errors.Is(err, ErrNoArchive) {
			return nil, nil
		}
		if hosts := found.hosts(); hosts != "" {
			err = fmt.Errorf("older entries may be in the archives on %s; run the command there, or give all pods one shared archive", hosts)
		}
		return found.near, errors.Join(err, found.unopened)
	}
	return nil, nil
}

func (a *Archive) audit(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error] {
	return func(yield func(admintype.AuditEntry, error) bool) {
		for stored, err := range a.Entries(ctx, auditStream, q.Since, q.Until) {
			var e admintype.AuditEntry
			if err == nil {
				err = json.Unmarshal(stored.Data, &e)
			}
			if (err != nil || q.Matches(&e) && admin.AuditVisible(ctx, &e)) && !yield(e, err) {
				return
			}
		}
	}
}

func compareAuditEntries(a, b admintype.AuditEntry) int { return a.Time.Compare(b.Time) }
