package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/internal/validate"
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
	return e.ID != "" && (q.Job == "" || e.Kind == AuditJob && e.Name == q.Job) && (q.By == "" || q.By == e.By) && (!q.Edits || e.isEdit()) &&
		!e.Time.Before(q.Since) && (q.Until.IsZero() || e.Time.Before(q.Until))
}

// Audit returns an iterator over the audit log, newest entry first. The iteration stops after the first
// error.
//
// The log records the changes that were made with an actor (see [WithActor]) or by [Scheduler.Sync]. It
// does not record tasks. The store keeps entries for 90 days, and for each job at most the latest 50 edits
// and 50 other operations. See [Scheduler.ArchiveAudit] for older entries.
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
		slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(a[len(subject)+1:], b[len(subject)+1:]) })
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
		switch e := req.audit; {
		case e == nil || !req.done:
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
		Detail: format.FirstBytes(detail, validate.MaxReason),
	}})
}

// auditTime returns t, or a slightly later time, so that one Scheduler's entries are strictly ordered.
func (s *Scheduler) auditTime(t clock.Micros) clock.Micros {
	for {
		last := s.lastAudit.Load()
		if next := max(int64(t), last+1); s.lastAudit.CompareAndSwap(last, next) {
			return clock.Micros(next)
		}
	}
}

// auditTimeout bounds the write of entries. The write continues after its caller has gone, because the
// change itself has been made.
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
	if _, err := store.Apply(ctx, ops); err != nil && !errors.Is(err, ErrFull) { // deleting jobs must be able to free a full store
		return fmt.Errorf("the change was made, but it could not be added to the audit log: %v", err) //nolint:errorlint // the caller must not retry the change
	}
	return nil
}

// Rollback restores an earlier definition of a job from the audit log, and returns that definition. It
// also restores a deleted job with its pause and its [JobStatus.Source], but without the job's counts and
// history.
//
// If entry is empty, Rollback undoes the job's latest edit or its deletion. Otherwise entry is the ID of an
// edit in the job's audit log, and Rollback undoes that edit and all later ones. A rollback is itself an
// edit. Rollback returns [ErrNotFound] if the log has no such edit.
func (s *Scheduler) Rollback(ctx context.Context, id, entry string) (Job, error) {
	wrap := func(err error) error { return fmt.Errorf("roll back job %q: %w", id, err) }
	if !accessOf(ctx).admitsID(RoleEditor, id) {
		return Job{}, wrap(forbidden(ctx, RoleEditor, "this job"))
	}
	var latest AuditEntry // names the source of a deleted job
	for e, err := range s.Audit(ctx, AuditQuery{Job: id, Edits: true}) {
		if latest.ID == "" {
			latest = e
		}
		switch {
		case err != nil:
			return Job{}, wrap(err)
		case entry != "" && e.ID != entry:
			continue
		case e.Before == nil:
			return Job{}, wrap(&FieldError{
				Field:   "entry",
				Problem: "this edit created the job, so there is no earlier definition",
				Remedy:  "choose another edit from the job's history, or delete the job",
			})
		}
		var job Job
		if err := json.Unmarshal(e.Before, &job); err != nil {
			return Job{}, wrap(err)
		}
		job.Revision = 0 // a lower revision would be ignored
		if err := job.internal().ValidateStored(); err != nil {
			return Job{}, wrap(err)
		}
		req := newRequest("roll back", id, step.Event{})
		req.creates = true
		req.makeEvent = func(spec *jobdef.Spec) (step.Event, error) {
			put := step.Event{
				Type:   step.EventPut,
				Job:    job.internal(),
				Reason: "rollback of " + e.ID,
				Source: step.PutSource{Name: latest.Source, Past: true},
			}
			if p := e.Paused; p != nil && (p.Until.IsZero() || clock.FromTime(p.Until) > s.clock.StoreTime()) {
				put.Source.Paused = (*step.Paused)(p)
			}
			if spec != nil {
				put.Source.Name = spec.Source
			}
			return put, nil
		}
		if err := s.request(ctx, req); err != nil || latest.Source == "" {
			return job, err
		}
		set := storeio.Update{Keys: []string{records.SyncKey(latest.Source)}, Guard: storeio.Unguarded, Change: records.MarkPartial}
		if err := s.client.Persistent().Update(ctx, set); err != nil {
			return job, fmt.Errorf("job %q was rolled back, but its set could not be updated: %v", id, err) //nolint:errorlint // the caller must not retry the rollback
		}
		return job, nil
	}
	return Job{}, wrap(fmt.Errorf("edit %w in the audit log; belfry job history lists the edits that the store keeps", ErrNotFound))
}

// ArchiveAudit makes the pod pass audit entries to keep before it removes them from the store. If keep
// returns an error, the entries stay. While any pod has such a function, the other pods remove no entries.
// Call ArchiveAudit before [Scheduler.Run].
func (s *Scheduler) ArchiveAudit(keep func(context.Context, []AuditEntry) error) {
	s.archiveAudit = keep
}
