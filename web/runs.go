package web

import (
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/rpc"
	"github.com/belfry-io/belfry/internal/termtext"
	"github.com/belfry-io/belfry/internal/why"
)

// A runList is a page of outcomes.
type runList struct {
	Runs  []core.Outcome `json:"runs"`
	After string         `json:"after"` // cursor for the next page; empty on the last page
}

// runs serves one page of outcomes, newest first. It lists all outcomes of one job or, if the path
// has no job, the unsuccessful outcomes of all jobs.
func (q *request) runs() (any, error) {
	limit, err := q.limit(100, 1000)
	if err != nil {
		return nil, err
	}
	want := core.OutcomeQuery{Job: q.id()}
	if want.Since, err = q.instant("since"); err != nil {
		return nil, err
	}
	if want.Kinds, err = q.outcomeKinds(); err != nil {
		return nil, err
	}
	at, err := parseCursor(q.query.Get("after"))
	if err != nil {
		return nil, err
	}
	want.Until, want.Limit = at.until(), at.returned+limit+1
	runs, after, err := pageAfter(at, limit, explain.Outcomes(q.Context(), q.api.s.Scheduler, want), endTime)
	return &runList{Runs: runs, After: after}, err
}

// outcomeKinds parses the repeatable query parameter "kind".
func (q *request) outcomeKinds() ([]core.OutcomeKind, error) {
	var kinds []core.OutcomeKind
	for _, k := range q.query["kind"] {
		var kind core.OutcomeKind
		if err := kind.UnmarshalText([]byte(k)); err != nil {
			return nil, &core.FieldError{
				Field: "kind", Problem: strconv.Quote(k) + " is not a valid outcome kind",
				Remedy: "use failed, timed-out, lost, cancelled, skipped-misfire, skipped-overlap or succeeded",
			}
		}
		kinds = append(kinds, kind)
	}
	return kinds, nil
}

func endTime(o *core.Outcome) time.Time { return o.Ended }

// A runLog is the stored output of a run.
type runLog struct {
	explain.RunLog

	OutputSpans []termtext.Span `json:"output_spans,omitzero"` // Output as a terminal would show it
}

// output serves the output of a run.
func (q *request) output() (any, error) {
	log, err := explain.ReadLog(q.Context(), q.api.s.Scheduler, q.trigger())
	if err != nil {
		return nil, err
	}
	return &runLog{RunLog: *log, OutputSpans: termtext.Spans(explain.Tail(log.Output, log.Wrote))}, nil
}

// An explanation adds the outcome's output and error, as a terminal would show them, to an
// [why.Explanation].
type explanation struct {
	why.Explanation

	OutputSpans []termtext.Span `json:"output_spans,omitzero"`
	ErrorSpans  []termtext.Span `json:"error_spans,omitzero"`
}

// why serves the same explanation of a fire time as "belfry why".
func (q *request) why() (any, error) {
	scopedArchive := rpc.Reader(&rpc.Local{Client: q.api.s, Archive: q.api.opts.Archive})
	query := why.Query{Trigger: q.trigger(), Archive: scopedArchive, Plain: true}
	explained, err := query.Explain(q.Context(), q.api.snapshots.of(q.Context()).reader)
	if err != nil {
		return nil, err
	}
	e := &explanation{Explanation: *explained}
	if e.Outcome != nil {
		e.OutputSpans = termtext.Spans(explain.Tail(e.Outcome.Output, e.Outcome.Wrote))
		e.ErrorSpans = termtext.Spans(e.Outcome.Error)
	}
	return e, nil
}
