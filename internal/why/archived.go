package why

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A Query asks for the explanation of a fire time.
type Query struct {
	Trigger core.Trigger
	Archive archive.Reader // must enforce the caller's scope
	Plain   bool           // see [Facts.Plain]
}

// An archiveSource is a Source whose older outcomes are in an archive.
type archiveSource struct {
	Source

	archive archive.Reader
}

// Explain explains a fire time from the store and, if the store no longer has its outcome, from the
// archive.
func (q *Query) Explain(ctx context.Context, s Source) (*Explanation, error) {
	facts, err := Gather(ctx, archiveSource{s, q.Archive}, q.Trigger)
	if err == nil {
		facts.Plain = q.Plain
		return facts.Explain(), nil
	}
	if !errors.Is(err, core.ErrNotFound) {
		return nil, err
	}
	now, clockErr := s.Now(ctx)
	if clockErr != nil {
		return nil, clockErr
	}
	// A mistyped ID is far more likely than a deleted job, so the archive's errors are not reported.
	if e, _ := q.ExplainArchived(ctx, now); e != nil {
		return e, nil
	}
	return nil, err
}

// ExplainArchived describes a run from the archive alone, so the job need not exist any more. It
// returns nil if the archive lacks the run.
func (q *Query) ExplainArchived(ctx context.Context, now time.Time) (*Explanation, error) {
	if q.Trigger.Fire.IsZero() || q.Trigger.Fire.After(now) {
		return nil, nil //nolint:nilnil // no run has ended
	}
	search := &archiveSearch{reader: q.Archive, trigger: q.Trigger}
	err := search.run(ctx, now)
	o := cmp.Or(search.found, search.backfill)
	if o == nil {
		return nil, err
	}
	e := &Explanation{Job: q.Trigger.Job, Fire: q.Trigger.Fire, Now: now, Verdict: o.Kind.String(), Outcome: o}
	e.add("archive", "the store no longer has this run, so only its archived outcome is known")
	e.params(o.Params)
	for _, a := range o.Attempts.All() {
		a.Retry = time.Time{} // the run may have ended before the retry was due
		e.attempt(explain.AttemptOf(&a))
	}
	if o.Pod != "" {
		e.add("claim", "by %s", o.Pod)
	}
	if !o.Started.IsZero() {
		e.add("started", "%s", explain.UTC(o.Started))
	}
	e.add("outcome", "%s", (&Facts{outcome: o}).outcomeText())
	e.output(explain.Tail(o.Output, o.Wrote), explain.CutNote(o.Output, o.Wrote))
	return e, nil
}

// findArchived looks up the fire time in the archive, if s has one. An archive that cannot be read is
// no error, because the store's facts are still useful.
func (f *Facts) findArchived(ctx context.Context, s Source) {
	source, ok := s.(archiveSource)
	if !ok || f.outcome != nil || !f.mayBeArchived() {
		return
	}
	search := &archiveSearch{reader: source.archive, trigger: core.Trigger{Job: f.job.ID, Fire: f.fire}, job: &f.job}
	err := search.run(ctx, f.now)
	switch {
	case search.found != nil:
		f.adopt(search.found)
	case search.backfill != nil:
		f.archivedBackfill = search.backfill
	default:
		f.archiveNotes = source.notesOnAbsence(ctx, search.trigger, err)
	}
}

// mayBeArchived reports whether the fire time has been processed, and is older than the job's history.
// The archive can be older than the job itself, if the job was deleted and added again.
func (f *Facts) mayBeArchived() bool {
	if !f.job.Next.IsZero() && f.fire.Equal(f.job.Next) {
		return false
	}
	for i := range f.job.Recent {
		if o := &f.job.Recent[i]; o.Job == f.job.ID && o.Ended.Before(explain.EarliestEnd(f.fire)) {
			return false
		}
	}
	return true
}

// notesOnAbsence says why a search, which has ended with err, has not found a run.
func (s archiveSource) notesOnAbsence(ctx context.Context, t core.Trigger, err error) []string {
	if errors.Is(err, archive.ErrNoArchive) {
		if published, _ := archive.Locations(ctx, s.Store()); len(published) > 0 {
			return []string{"the pods have an archive, but this server does not read it; " +
				"run belfry why with --archive or with the store's URL, or set web.Options.Archive in the server"}
		}
		return []string{"no pod has an archive; to keep all outcomes, start the pods with --archive"}
	}
	var notes []string
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, gapsTimeout)
		defer cancel()
		notes, err = s.archive.Missing(ctx, archive.OutcomeQuery{Job: t.Job, Since: explain.EarliestEnd(t.Fire)})
	}
	if err != nil {
		notes = append(notes, err.Error())
	}
	if len(notes) == 0 {
		return []string{"the archive has no outcome for this time either"}
	}
	return append(notes, "to search an archive that is out of reach here, run belfry why on a machine that can read it, or name a copy with --archive")
}
