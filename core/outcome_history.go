package core

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/authz"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// An OutcomeQuery filters the outcomes returned by [Scheduler.Outcomes]. Empty fields apply no
// filter.
type OutcomeQuery struct {
	Job   string
	Kinds []OutcomeKind
	Since time.Time // only outcomes that ended at or after this time
	Until time.Time // only outcomes that ended before this time
	Limit int       // maximum number of outcomes; 0 means no limit

	// If Brief is true, the outcomes have truncated error messages and no handler output.
	// Otherwise, the full error message and the output are read from the job's history when
	// available. Brief has no effect if [OutcomeQuery.Job] is set.
	Brief bool

	SkipTasks bool // omit the outcomes of tasks, whose job IDs contain "~"
}

// Outcomes returns an iterator over the outcomes that match q. The newest outcome comes first. The
// iteration stops after the first error.
//
// If q.Job is set, Outcomes reads that job's history (see [jobtype.Job.Keep]). Otherwise it reads the
// incident log, which holds the latest 10,000 unsuccessful outcomes across all jobs. That log is not
// corrected, so it keeps a skip that was undone and a [Lost] outcome that a late result has replaced.
//
// The incident log truncates error messages and omits handler output. Outcomes restores both from
// each job's history where possible. To avoid reading the histories, set q.Brief.
func (s *Scheduler) Outcomes(ctx context.Context, q OutcomeQuery) iter.Seq2[Outcome, error] {
	all := s.incidents(ctx, &q)
	if q.Job != "" {
		all = s.history(ctx, &q)
	}
	return func(yield func(Outcome, error) bool) {
		left := q.Limit
		for o, err := range all {
			if !yield(o, err) || err != nil {
				return
			}
			left--
			if left == 0 {
				return
			}
		}
	}
}

func (q *OutcomeQuery) selects(o *Outcome) bool {
	switch {
	case len(q.Kinds) > 0 && !slices.Contains(q.Kinds, o.Kind):
		return false
	case q.SkipTasks && strings.Contains(o.Job, keyspace.TaskMark):
		return false
	case !q.Since.IsZero() && o.Ended.Before(q.Since):
		return false
	case !q.Until.IsZero() && !o.Ended.Before(q.Until):
		return false
	}
	return true
}

// history yields the selected outcomes of the query's job.
func (s *Scheduler) history(ctx context.Context, query *OutcomeQuery) iter.Seq2[Outcome, error] {
	return func(yield func(Outcome, error) bool) {
		status, err := s.Inspect(ctx, query.Job)
		if err != nil {
			yield(Outcome{}, err)
			return
		}
		// Concurrent runs can be stored in a different order than they ended, and callers page by
		// end time.
		slices.SortStableFunc(status.Recent, func(a, b Outcome) int { return b.Ended.Compare(a.Ended) })
		for _, o := range status.Recent {
			if query.selects(&o) && !yield(o, nil) {
				return
			}
		}
	}
}

// incidents yields the selected unsuccessful outcomes of the jobs that ctx may see. The incident
// log is ordered by end time, so reading stops at the edge of the query's time range.
func (s *Scheduler) incidents(ctx context.Context, query *OutcomeQuery) iter.Seq2[Outcome, error] {
	return func(yield func(Outcome, error) bool) {
		names, err := s.requests.PodNames(ctx)
		if err != nil {
			yield(Outcome{}, fmt.Errorf("read incidents: %w", err))
			return
		}
		visibility := authz.NewVisibility(ctx, s.client)
		for entries, err := range storeio.LogPages(ctx, s.store.Log, LogQuery{Limit: storeio.PageSize, Before: query.Until}) {
			if err != nil {
				yield(Outcome{}, fmt.Errorf("read incidents: %w", err))
				return
			}
			page := incidentPage{store: s.store, visibility: visibility, entries: entries}
			for i := range entries {
				if entries[i].Time.Before(query.Since) {
					return
				}
				o, selected, err := page.outcome(ctx, i, query)
				if err != nil {
					yield(Outcome{}, err)
					return
				}
				nameOutcome(&o, names)
				if selected && !yield(o, nil) {
					return
				}
			}
		}
	}
}

// An incidentPage is one page of the incident log. Its abbreviated outcomes are completed from the
// jobs' histories, and each history is read at most once.
type incidentPage struct {
	store      Store
	visibility *authz.Visibility
	entries    []Entry
	full       map[string]map[incidentRef]Outcome // complete outcomes, by record key
}

// An incidentRef identifies the history entry that holds the complete outcome of an incident.
type incidentRef struct {
	slot int
	time time.Time
}

// outcome returns the outcome of the page's i-th incident, and reports whether the query selects
// it and the reader may see it. The outcome is abbreviated if the query asks for that, or if it has
// dropped out of the job's history.
func (p *incidentPage) outcome(ctx context.Context, i int, query *OutcomeQuery) (o Outcome, selected bool, err error) {
	e := &p.entries[i]
	stored, cut, err := step.DecodeBrief(e.Data)
	o = stored.Outcome
	if err != nil || !query.selects(&o) {
		return o, false, err
	}
	// This check precedes reading the history, because an error in that read names the job.
	visible, err := p.visibility.Of(ctx, o.Job)
	if err != nil || !visible {
		return o, false, err
	}
	if !cut || query.Brief {
		return o, true, nil
	}
	if p.full[e.Key] == nil {
		if err := p.read(ctx, e.Key); err != nil {
			return o, false, fmt.Errorf("cannot read the history of record %s: %w", e.Key, err)
		}
	}
	if w, ok := p.full[e.Key][incidentRef{e.Slot, e.Time}]; ok && w.Fire.Equal(o.Fire) {
		return w, true, nil
	}
	return o, true, nil
}

// read loads a record's history and caches the complete outcomes of the incidents on this page.
func (p *incidentPage) read(ctx context.Context, key string) error {
	lines, err := storeio.History(ctx, p.store.Log, key)
	if err != nil {
		return err
	}
	reported := map[incidentRef]bool{}
	for i := range p.entries {
		if e := &p.entries[i]; e.Key == key {
			reported[incidentRef{e.Slot, e.Time}] = true
		}
	}
	whole := map[incidentRef]Outcome{}
	for i := range lines {
		at := incidentRef{lines[i].Slot, lines[i].Time}
		if !reported[at] {
			continue
		}
		o, cut, err := step.DecodeBrief(lines[i].Data)
		if err != nil {
			return err
		}
		if !cut {
			whole[at] = o.Outcome
		}
	}
	p.full = lazymap.Set(p.full, key, whole)
	return nil
}
