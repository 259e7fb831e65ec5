package rpc

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
)

// Archive is the source of whole logs and old outcomes.
type Archive = archive.Reader

// archiveFor returns the archive if ctx may read the job's data.
func (l *Local) archiveFor(ctx context.Context, job string) (Archive, error) {
	if err := l.CheckVisible(ctx, job); err != nil {
		return nil, err
	}
	if l.Archive == nil {
		return nil, archive.ErrNoArchive
	}
	return l.Archive, nil
}

func fromArchive[Q, R any](ctx context.Context, l *Local, job string, q Q, read func(Archive, context.Context, Q) (R, error)) (r R, err error) {
	a, err := l.archiveFor(ctx, job)
	if err != nil {
		return r, err
	}
	return read(a, ctx, q)
}

// ArchiveLog calls [archive.Reader.Log] for a visible job.
func (l *Local) ArchiveLog(ctx context.Context, q archive.LogQuery) (archive.Log, error) {
	return fromArchive(ctx, l, q.Job, q, Archive.Log)
}

// ArchiveBytes calls [archive.Reader.Bytes] for a visible job.
func (l *Local) ArchiveBytes(ctx context.Context, q archive.BytesQuery) (archive.BytesPage, error) {
	return fromArchive(ctx, l, q.Job, q, Archive.Bytes)
}

// ArchiveLines calls [archive.Reader.Lines] for a visible job.
func (l *Local) ArchiveLines(ctx context.Context, q archive.LinesQuery) (archive.LinesPage, error) {
	return fromArchive(ctx, l, q.Job, q, Archive.Lines)
}

// archiveForOutcomes returns the archive if ctx may make the query.
func (l *Local) archiveForOutcomes(ctx context.Context, q *archive.OutcomeQuery) (Archive, error) {
	if q.Job != "" || !q.AllJobs {
		return l.archiveFor(ctx, q.Job)
	}
	if l.Archive == nil {
		return nil, archive.ErrNoArchive
	}
	return l.Archive, nil
}

// ArchiveMissing calls [archive.Reader.Missing] for a visible job, or for all jobs.
func (l *Local) ArchiveMissing(ctx context.Context, q archive.OutcomeQuery) ([]string, error) {
	a, err := l.archiveForOutcomes(ctx, &q)
	if err != nil {
		return nil, err
	}
	return a.Missing(ctx, q)
}

// ArchiveOutcomes calls [archive.Reader.Outcomes], and omits the outcomes of jobs that ctx may not see.
func (l *Local) ArchiveOutcomes(ctx context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	a, err := l.archiveForOutcomes(ctx, &q)
	if err != nil {
		return func(yield func(core.Outcome, error) bool) { yield(core.Outcome{}, err) }
	}
	if q.Job != "" {
		return a.Outcomes(ctx, q)
	}
	return l.visibleArchived(ctx, a.Outcomes(ctx, q))
}

// MaxPassedOver limits the archived outcomes that a query for all jobs reads and does not select.
const MaxPassedOver = 200_000

// ScanCutError reports that a query has reached [MaxPassedOver] at an outcome that ended at t.
func ScanCutError(t time.Time) error {
	return fmt.Errorf("the archive was read only back to %s, because it has many other outcomes; give a JOB, or continue with --until %[1]s",
		t.UTC().Format(time.RFC3339Nano))
}

// visibleArchived returns the outcomes that ctx may see, until it has passed over too many others.
func (l *Local) visibleArchived(ctx context.Context, all iter.Seq2[core.Outcome, error]) iter.Seq2[core.Outcome, error] {
	return func(yield func(core.Outcome, error) bool) {
		hidden := 0
		bounded := func(yield func(core.Outcome, error) bool) {
			for o, err := range all {
				hidden++
				if err == nil && hidden > MaxPassedOver {
					err = ScanCutError(o.Ended)
				}
				if !yield(o, err) {
					return
				}
			}
		}
		for o, err := range l.VisibleOutcomes(ctx, bounded) {
			hidden--
			if !yield(o, err) {
				return
			}
		}
	}
}

// ArchiveLocations calls [archive.Locations].
func (l *Local) ArchiveLocations(ctx context.Context) ([]archive.Location, error) {
	return archive.Locations(ctx, l.Store())
}

// ForgetArchive calls [archive.Forget] for an administrator, and adds an entry to the audit log.
func (l *Local) ForgetArchive(ctx context.Context, url, host string) error {
	return l.ChangeArchive(ctx, url, "forgot", func() error { return archive.Forget(ctx, l.Store(), url, host) })
}

// Reader returns an [archive.Reader] that reads through c.
func Reader(c ArchiveClient) archive.Reader { return reader{c} }

type reader struct{ c ArchiveClient }

func (r reader) Log(ctx context.Context, q archive.LogQuery) (archive.Log, error) {
	return r.c.ArchiveLog(ctx, q)
}

func (r reader) Bytes(ctx context.Context, q archive.BytesQuery) (archive.BytesPage, error) {
	return r.c.ArchiveBytes(ctx, q)
}

func (r reader) Lines(ctx context.Context, q archive.LinesQuery) (archive.LinesPage, error) {
	return r.c.ArchiveLines(ctx, q)
}

func (r reader) Missing(ctx context.Context, q archive.OutcomeQuery) ([]string, error) {
	return r.c.ArchiveMissing(ctx, q)
}

func (r reader) Outcomes(ctx context.Context, q archive.OutcomeQuery) iter.Seq2[core.Outcome, error] {
	return r.c.ArchiveOutcomes(ctx, q)
}

// FullAudit is like Audit, but it also returns the entries that pods have moved to the archive. The
// result is ordered newest first.
func (l *Local) FullAudit(ctx context.Context, q admintype.AuditQuery) iter.Seq2[admintype.AuditEntry, error] {
	return archive.Audit(ctx, l.Scheduler, l.Archive, q)
}
