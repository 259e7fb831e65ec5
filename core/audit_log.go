package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// An AuditQuery filters the entries that [Scheduler.Audit] returns. Empty fields apply no filter.
type AuditQuery struct {
	Job   string
	By    string
	Edits bool      // only entries that created, edited or deleted a job
	Since time.Time // only entries at or after this time
	Until time.Time // only entries before this time
	Limit int
}

// Matches reports whether the query selects the entry.
func (q *AuditQuery) Matches(e *AuditEntry) bool {
	switch {
	case e.ID == "":
		return false
	case q.Job != "" && !e.isAboutJob(q.Job):
		return false
	case q.By != "" && q.By != e.By:
		return false
	case q.Edits && !e.isEdit():
		return false
	case e.Time.Before(q.Since):
		return false
	}
	return q.Until.IsZero() || e.Time.Before(q.Until)
}

// Audit returns an iterator over the audit log, newest entry first. The iteration stops after the
// first error.
//
// The log records the changes that were made with an actor (see [WithActor]) or by
// [Scheduler.Sync]. It does not record single tasks. The store keeps entries for 90 days, and for each job
// at most the latest 50 edits and 50 other operations. See [Scheduler.ArchiveAudit] for older
// entries.
func (s *Scheduler) Audit(ctx context.Context, q AuditQuery) iter.Seq2[AuditEntry, error] {
	return func(yield func(AuditEntry, error) bool) {
		if q.Job != "" && !accessOf(ctx).admitsID(RoleViewer, q.Job) {
			yield(AuditEntry{}, forbidden(ctx, RoleViewer, "the job %q", q.Job))
			return
		}
		left := q.Limit
		for keys, err := range s.auditKeys(ctx, &q) {
			var entries []AuditEntry
			if err == nil {
				entries, _, err = s.readAudit(ctx, keys)
			}
			if err != nil {
				yield(AuditEntry{}, fmt.Errorf("read the audit log: %w", err))
				return
			}
			for i := range entries {
				if !q.Matches(&entries[i]) || !entries[i].Visible(ctx) {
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
func (s *Scheduler) auditKeys(ctx context.Context, q *AuditQuery) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		if q.Job == "" {
			index := DueQuery{Queue: keyspace.AuditQueue, Limit: auditPage, To: (auditEpoch - clock.FromTime(q.Since) + 1).Time()}
			if !q.Until.IsZero() {
				index.From = max(1, auditEpoch-clock.FromTime(q.Until)).Time()
			}
			s.client.IndexPages(ctx, index)(func(page []Record, err error) bool { return yield(storeio.KeysOf(page), err) })
			return
		}

		subject := auditSubject(AuditJob, q.Job)
		keys, err := s.listKeys(ctx, subject)
		if err != nil {
			yield(nil, err)
			return
		}
		idStart := len(subject) + 1 // after the letter that separates edits from other operations
		slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(a[idStart:], b[idStart:]) })
		slices.Chunk(keys, auditPage)(func(keys []string) bool { return yield(keys, nil) })
	}
}

func (s *Scheduler) listKeys(ctx context.Context, prefix string) ([]string, error) {
	recs, err := storeio.ListAll(ctx, s.store, ListQuery{Prefix: prefix})
	return storeio.KeysOf(recs), err
}

// readAudit returns the entries with the given keys, and their records.
func (s *Scheduler) readAudit(ctx context.Context, keys []string) ([]AuditEntry, []Record, error) {
	move, err := s.client.CurrentMove(ctx)
	if err != nil {
		return nil, nil, err
	}
	recs, err := s.store.Get(ctx, GetQuery{Keys: keys, Spec: true})
	entries := make([]AuditEntry, len(recs))
	for i := 0; i < len(recs) && err == nil; i++ {
		entries[i], err = decodeAudit(&recs[i], move)
	}
	return entries, recs, err
}

// auditRequests stores the entries of the requests that have changed their jobs.
func (s *Scheduler) auditRequests(ctx context.Context, requests ...*request) error {
	var entries, created []*AuditEntry
	for _, req := range requests {
		e := req.audit
		switch {
		case e == nil || !req.done: // no change to record
		case e.Did == "created":
			created = append(created, e)
		default:
			entries = append(entries, e)
		}
		req.audit = nil
	}
	if n := len(created); n > maxAuditCreated {
		created[0].Detail = fmt.Sprintf("together with %d other jobs", n-1)
		created = created[:1]
	}
	return s.writeAudit(ctx, append(entries, created...))
}

// auditOther stores an entry about something other than a job.
func (s *Scheduler) auditOther(ctx context.Context, kind, name, did, detail string) error {
	if ActorOf(ctx) == "" {
		return nil
	}
	return s.writeAudit(ctx, []*AuditEntry{{
		Time:   s.clock.StoreTime().Time(),
		By:     ActorOf(ctx),
		Kind:   kind,
		Name:   name,
		Did:    did,
		Detail: limitDetail(detail),
	}})
}

// auditTime returns t, or a slightly later time, so that one Scheduler's entries are strictly
// ordered.
func (s *Scheduler) auditTime(t clock.Micros) clock.Micros {
	for {
		last := s.lastAudit.Load()
		next := max(int64(t), last+1)
		if s.lastAudit.CompareAndSwap(last, next) {
			return clock.Micros(next)
		}
	}
}

// auditTimeout bounds the write of entries. The write continues after its caller has gone, because
// the change itself has been made.
const auditTimeout = 5 * time.Second

func (s *Scheduler) writeAudit(ctx context.Context, entries []*AuditEntry) error {
	if len(entries) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditTimeout)
	defer cancel()

	store := s.client.Persistent()
	ops := make([]Op, len(entries))
	for i, entry := range entries {
		at := s.auditTime(clock.FromTime(entry.Time))
		entry.ID = keyspace.NewTaskID(at)
		entry.Time = at.Time()
		rec := entry.record()
		ops[i] = Op{Old: store.Absent(rec.Key), New: rec, Announce: i == 0}
	}
	_, err := store.Apply(ctx, ops)
	if err != nil && !errors.Is(err, ErrFull) { // deleting jobs must be able to free a full store
		return fmt.Errorf("the change was made, but it could not be added to the audit log: %v", err) //nolint:errorlint // the caller must not retry the change
	}
	return nil
}
