// Package audit stores the log of changes (R35).
package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Log reads and writes the audit log of one store.
type Log struct {
	// Keep receives the entries that Trim is about to remove. It may be nil.
	Keep func(context.Context, []admintype.AuditEntry) error

	store  storeio.Store
	client *storeio.Client
	clock  *clock.Clock
	last   atomic.Int64 // time of the latest entry
}

// NewLog returns the log of the client's store.
func NewLog(client *storeio.Client) *Log {
	return &Log{store: client.Store, client: client, clock: client.Clock}
}

// Entries returns an iterator over the visible entries that match q, newest first.
func (l *Log) Entries(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error] {
	return func(yield func(admintype.AuditEntry, error) bool) {
		if q.Job != "" && !authz.Of(ctx).AdmitsID(admintype.RoleViewer, q.Job) {
			yield(admintype.AuditEntry{}, authz.Forbidden(ctx, admintype.RoleViewer, "the job %q", q.Job))
			return
		}
		left := q.Limit
		for keys, err := range l.auditKeys(ctx, &q) {
			var entries []admintype.AuditEntry
			if err == nil {
				entries, _, err = l.readAudit(ctx, keys)
			}
			if err != nil {
				yield(admintype.AuditEntry{}, fmt.Errorf("read the audit log: %w", err))
				return
			}
			for i := range entries {
				if !q.Matches(&entries[i]) || !Visible(ctx, &entries[i]) {
					continue
				}
				left--
				if !yield(entries[i], nil) || left == 0 {
					return
				}
			}
		}
	}
}

// auditPage is the number of entries that are read at once. Each can hold a large definition.
const auditPage = 50

// auditKeys returns an iterator over the keys of the entries that may match q, newest first.
func (l *Log) auditKeys(ctx context.Context, q *admintype.AuditQuery) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		if q.Job == "" {
			index := storetype.DueQuery{Queue: keyspace.AuditQueue, Limit: auditPage, To: (auditEpoch - clock.FromTime(q.Since) + 1).Time()}
			if !q.Until.IsZero() {
				index.From = max(1, auditEpoch-clock.FromTime(q.Until)).Time()
			}
			l.client.IndexPages(ctx, index)(func(page []storetype.Record, err error) bool { return yield(storeio.KeysOf(page), err) })
			return
		}

		subject := auditSubject(admintype.AuditJob, q.Job)
		keys, err := l.listKeys(ctx, subject)
		if err != nil {
			yield(nil, err)
			return
		}
		idStart := len(subject) + 1 // after the letter that separates edits from other operations
		slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(a[idStart:], b[idStart:]) })
		slices.Chunk(keys, auditPage)(func(keys []string) bool { return yield(keys, nil) })
	}
}

func (l *Log) listKeys(ctx context.Context, prefix string) ([]string, error) {
	recs, err := storeio.ListAll(ctx, l.store, storetype.ListQuery{Prefix: prefix})
	return storeio.KeysOf(recs), err
}

// readAudit returns the entries with the given keys, and their records.
func (l *Log) readAudit(ctx context.Context, keys []string) ([]admintype.AuditEntry, []storetype.Record, error) {
	move, err := l.client.CurrentMove(ctx)
	if err != nil {
		return nil, nil, err
	}
	recs, err := l.store.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
	entries := make([]admintype.AuditEntry, len(recs))
	for i := 0; i < len(recs) && err == nil; i++ {
		entries[i], err = decodeAudit(&recs[i], move)
	}
	return entries, recs, err
}

// Add stores an entry about something other than a job.
func (l *Log) Add(ctx context.Context, kind, name, did, detail string) error {
	if authz.ActorOf(ctx) == "" {
		return nil
	}
	return l.Write(ctx, []*admintype.AuditEntry{{
		Time:   l.clock.StoreTime().Time(),
		By:     authz.ActorOf(ctx),
		Kind:   kind,
		Name:   name,
		Did:    did,
		Detail: LimitDetail(detail),
	}})
}

// auditTime returns t, or a slightly later time, so that one Scheduler's entries are strictly
// ordered.
func (l *Log) auditTime(t clock.Micros) clock.Micros {
	for {
		last := l.last.Load()
		next := max(int64(t), last+1)
		if l.last.CompareAndSwap(last, next) {
			return clock.Micros(next)
		}
	}
}

// auditTimeout bounds the write of entries. The write continues after its caller has gone, because
// the change itself has been made.
const auditTimeout = 5 * time.Second

func (l *Log) Write(ctx context.Context, entries []*admintype.AuditEntry) error {
	if len(entries) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()

	store := l.client.Persistent()
	ops := make([]storetype.Op, len(entries))
	for i, entry := range entries {
		at := l.auditTime(clock.FromTime(entry.Time))
		entry.ID = keyspace.NewTaskID(at)
		entry.Time = at.Time()
		rec := recordOf(entry)
		ops[i] = storetype.Op{Old: store.Absent(rec.Key), New: rec, Announce: i == 0}
	}
	_, err := store.Apply(ctx, ops)
	if err != nil && !errors.Is(err, errs.ErrFull) { // deleting jobs must be able to free a full store
		return fmt.Errorf("the change was made, but it could not be added to the audit log: %v", err) //nolint:errorlint // the caller must not retry the change
	}
	return nil
}
