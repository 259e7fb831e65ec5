package web

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
)

// These limits bound the work for the duration charts.
const (
	maxChartOutcomes = 50_000          // archived outcomes that one chart reads
	chartReadTime    = 5 * time.Second // time that one chart spends on the archive, including the wait for its turn
	maxChartReaders  = 2               // charts that read the archive at the same time
)

// A durationChart summarizes how long a job's runs took.
type durationChart struct {
	Archived bool             `json:"archived"`         // false if there is no archive, so that only the store's history was read
	Buckets  []durationBucket `json:"buckets"`          // oldest first; periods without runs are omitted
	Trend    *durationTrend   `json:"trend,omitempty"`  // absent if too few runs have succeeded
	Earlier  time.Time        `json:"earlier,omitzero"` // set if a limit was reached; the value of "until" for the earlier runs
	Notes    []string         `json:"notes,omitempty"`  // reasons why runs may be missing
}

// A chartReader collects the runs of one chart.
type chartReader struct {
	chart   durationChart
	samples []durationSample

	// stored holds the outcomes from the store that the archive has not returned, by trigger. The
	// archive lacks the latest outcomes until the pods have uploaded them.
	stored map[string]core.Outcome
}

// durations serves the chart of a job. A failing archive results in a note instead of an error,
// because the store's history is still useful.
func (q *request) durations() (any, error) {
	since, badSince := q.instant("since")
	until, badUntil := q.instant("until")
	err := errors.Join(badSince, badUntil, q.api.s.CheckVisible(q.Context(), q.id()))
	if err != nil {
		return nil, err
	}
	if !until.IsZero() && !until.After(since) {
		return nil, &core.FieldError{Field: "until", Problem: "the time is not after since", Remedy: "use a later time, or omit the parameter"}
	}

	r := &chartReader{stored: map[string]core.Outcome{}}
	storeErr := r.readStore(q.Context(), q.api.s.Scheduler, core.OutcomeQuery{Job: q.id(), Since: since, Until: until})
	if storeErr != nil && !errors.Is(storeErr, core.ErrNotFound) {
		return nil, storeErr
	}
	if q.api.opts.Archive != nil {
		r.readArchive(q.Context(), q.api, archive.OutcomeQuery{Job: q.id(), Since: since, Until: until})
	}
	if storeErr != nil && len(r.samples)+len(r.chart.Notes) == 0 { // the archive can outlive a job
		return nil, storeErr
	}
	return r.finish(), nil
}

func (r *chartReader) readStore(ctx context.Context, s *core.Scheduler, want core.OutcomeQuery) error {
	for o, err := range s.Outcomes(ctx, want) {
		if err != nil {
			return err
		}
		r.stored[o.Trigger.String()] = o
	}
	return nil
}

// readArchive adds the archived runs, and a note for each reason why some may be missing.
func (r *chartReader) readArchive(ctx context.Context, a *api, want archive.OutcomeQuery) {
	ctx, cancel := context.WithTimeout(ctx, chartReadTime)
	defer cancel()
	oldest, err := r.scan(ctx, a, want)
	r.chart.Archived = !errors.Is(err, archive.ErrNoArchive)
	if err == nil || !r.chart.Archived {
		return
	}

	reason := "the archive cannot be read: " + err.Error()
	switch {
	case errors.Is(err, errTooManyOutcomes):
		reason = err.Error()
	case ctx.Err() != nil:
		reason = fmt.Sprintf("reading the archive took more than %v", chartReadTime)
	}
	missing := "the archived runs are missing"
	if !oldest.IsZero() {
		r.chart.Earlier = oldest
		missing = "the runs before " + oldest.UTC().Format(time.RFC3339) + " are not included"
	}
	r.chart.Notes = append(r.chart.Notes, missing+", because "+reason)
}

var errTooManyOutcomes = fmt.Errorf("a chart covers at most %d outcomes", maxChartOutcomes)

// scan reads the archive, newest first. It returns the end time of the oldest outcome that it used.
func (r *chartReader) scan(ctx context.Context, a *api, want archive.OutcomeQuery) (oldest time.Time, err error) {
	select {
	case a.charts <- struct{}{}:
		defer func() { <-a.charts }()
	case <-ctx.Done():
		return oldest, ctx.Err()
	}

	r.chart.Notes, err = a.opts.Archive.Missing(ctx, want)
	if err != nil {
		return oldest, err
	}
	read := 0
	for o, err := range notingIncomplete(a.opts.Archive.Outcomes(ctx, want), &r.chart.Notes) {
		err = errors.Join(err, ctx.Err())
		if err != nil {
			return oldest, err
		}
		if read == maxChartOutcomes {
			return oldest, errTooManyOutcomes
		}
		read++
		oldest = o.Ended
		delete(r.stored, o.Trigger.String())
		r.add(&o)
	}
	return oldest, nil
}

// add ignores skipped, cancelled and lost runs, whose times say nothing about the job's speed.
func (r *chartReader) add(o *core.Outcome) {
	failed := o.Kind == core.Failed || o.Kind == core.TimedOut
	if o.Started.IsZero() || o.Kind != core.Succeeded && !failed {
		return
	}
	r.samples = append(r.samples, durationSample{ended: o.Ended, ms: max(0, o.Ended.Sub(o.Started).Milliseconds()), failed: failed})
}

func (r *chartReader) finish() *durationChart {
	for trigger := range r.stored {
		o := r.stored[trigger]
		if !o.Ended.Before(r.chart.Earlier) {
			r.add(&o)
		}
	}
	slices.SortFunc(r.samples, func(a, b durationSample) int { return a.ended.Compare(b.ended) })
	r.chart.Buckets = bucketsOf(r.samples)
	r.chart.Trend = trendOf(r.samples)
	return &r.chart
}
