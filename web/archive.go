package web

import (
	"cmp"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/operation"
	"github.com/belfry-io/belfry/internal/termtext"
)

// pathDownload is the only route whose response is neither JSON nor an event stream.
const pathDownload = pathRun + "/log/download"

func archiveRoutes() []route {
	const get = http.MethodGet
	return []route{
		{method: get, path: pathRun + "/log", operation: operation.ReadArchive, handle: (*request).logLines, out: logPage{}, query: []string{"attempt", "line", "limit", "q", "context"}, summary: "Get lines of an attempt's archived log, or search the log"},
		{method: get, path: pathDownload, operation: operation.ReadArchive, handle: (*request).describeLog, query: []string{"attempt"}, summary: "Download an attempt's archived log"},
		{method: get, path: pathJob + "/archived-runs", operation: operation.ReadArchive, handle: (*request).archivedRuns, out: archivedRunList{}, query: []string{"limit", "after", "since"}, summary: "List a job's archived outcomes, newest first"},
	}
}

var errNoArchive = fmt.Errorf("%w; start the pods with --archive (in Go: web.Options.Archive)", archive.ErrNoArchive)

// withRemedy adds the remedy to an error that reports the lack of an archive.
func withRemedy(err error) error {
	if errors.Is(err, archive.ErrNoArchive) {
		return errNoArchive
	}
	return err
}

// positive parses an optional query parameter that is a positive integer. The default is 0.
func (q *request) positive(field string) (int, error) {
	text := q.query.Get(field)
	n, err := strconv.Atoi(text)
	if text != "" && (err != nil || n < 1) {
		return 0, &core.FieldError{Field: field, Problem: strconv.Quote(text) + " is not a positive integer", Remedy: "use a number such as 1, or omit the parameter"}
	}
	return n, nil
}

// logQuery returns the log that the request selects. The store, if it still has the run, supplies
// the latest fire time and the pod.
func (q *request) logQuery() (archive.LogQuery, error) {
	t := q.trigger()
	attempt, err := q.positive("attempt")
	want := archive.LogQuery{Job: t.Job, Fire: t.Fire, Attempt: attempt}
	if err != nil {
		return want, err
	}
	if err := q.api.s.CheckVisible(q.Context(), t.Job); err != nil {
		return want, err
	}
	if q.api.opts.Archive == nil {
		return want, errNoArchive
	}
	tail, err := explain.ReadLog(q.Context(), q.api.s.Scheduler, t)
	if err != nil {
		return want, nil //nolint:nilerr // the archive outlives the job and its history
	}
	want.Fire = tail.Fire
	want.Pod = tail.PodOf(q.Context(), q.api.s.Inspect, cmp.Or(attempt, tail.Attempt))
	if attempt == 0 && tail.Attempt > 1 && tail.Output != "" { // this machine may have only an earlier attempt
		latest := want
		latest.Attempt = tail.Attempt
		if _, err := q.api.opts.Archive.Log(q.Context(), latest); errors.Is(err, archive.ErrElsewhere) {
			return want, err
		}
	}
	return want, nil
}

// A logPage is a part of an archived log.
type logPage struct {
	Log    archive.Log          `json:"log"`
	Lines  []archive.Line       `json:"lines"`
	Styled []archive.StyledLine `json:"styled,omitempty"` // Lines and their context lines, with colors and matches
	Next   int64                `json:"next"`             // value of "line" for the next page; 0 at the end
	Notes  []string             `json:"notes,omitempty"`  // parts of the output that the log lacks
}

func (q *request) logLines() (any, error) {
	line, badLine := q.positive("line")
	limit, badLimit := q.limit(200, 1000)
	around, badContext := q.contextLines()
	if err := errors.Join(badLine, badLimit, badContext); err != nil {
		return nil, err
	}
	want, err := q.logQuery()
	if err != nil {
		return nil, err
	}
	page, err := q.api.opts.Archive.Lines(q.Context(), archive.LinesQuery{LogQuery: want, From: int64(line), Limit: limit, Search: q.query.Get("q"), Context: around})
	return &logPage{page.Log, page.Lines, page.Styled, page.Next, page.Log.Notes()}, withRemedy(err)
}

// contextLines parses the query parameter "context". The archive checks its range.
func (q *request) contextLines() (int, error) {
	text := cmp.Or(q.query.Get("context"), "0")
	n, err := strconv.Atoi(text)
	if err != nil {
		return 0, &core.FieldError{Field: "context", Problem: strconv.Quote(text) + " is not an integer", Remedy: "use a number from 0 to 10"}
	}
	return n, nil
}

// describeLog returns the [archive.Log] that download sends.
func (q *request) describeLog() (any, error) {
	want, err := q.logQuery()
	if err != nil {
		return nil, err
	}
	log, err := q.api.opts.Archive.Log(q.Context(), want)
	return &log, withRemedy(err)
}

// download sends a whole log. The request timeout applies only to finding the log.
func (a *api) download(w http.ResponseWriter, r *http.Request, to *route) {
	q, cancel := a.request(w, r)
	defer cancel()
	found, err := to.handle(q)
	log, ok := found.(*archive.Log)
	if err != nil || !ok {
		writeError(w, err)
		return
	}
	name := fmt.Sprintf("%s-%s-%d.log", strings.ReplaceAll(log.Job, "/", "_"), log.Fire.Format("20060102T150405Z"), log.Attempt)
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	for page, err := range archive.Pages(r.Context(), a.opts.Archive, log) {
		if err == nil {
			_, err = w.Write(page)
		}
		if err != nil {
			panic(http.ErrAbortHandler) // the client must not mistake the part for the whole log
		}
	}
	if !log.Complete {
		fmt.Fprint(w, "\n[belfry: the log is incomplete]\n")
	}
}

// An archivedRunList is a page of archived outcomes.
type archivedRunList struct {
	Runs  []core.Outcome `json:"runs"`
	After string         `json:"after"`           // cursor for the next page; empty on the last page
	Notes []string       `json:"notes,omitempty"` // reasons why outcomes may be missing

	ErrorSpans [][]termtext.Span `json:"error_spans"` // for each of Runs, its error as a terminal would show it
}

func (q *request) archivedRuns() (any, error) {
	limit, badLimit := q.limit(100, 1000)
	since, badSince := q.instant("since")
	at, err := parseCursor(q.query.Get("after"))
	if err := errors.Join(badLimit, badSince, err, q.api.s.CheckVisible(q.Context(), q.id())); err != nil {
		return nil, err
	}
	r, want := q.api.opts.Archive, archive.OutcomeQuery{Job: q.id(), Since: since, Until: at.until()}
	if r == nil {
		return nil, errNoArchive
	}
	notes, err := r.Missing(q.Context(), want)
	if err != nil {
		return nil, withRemedy(err)
	}
	runs, after, err := pageAfter(at, limit, notingIncomplete(r.Outcomes(q.Context(), want), &notes), endTime)
	spans := make([][]termtext.Span, len(runs))
	for i := range runs {
		spans[i] = orEmpty(termtext.Spans(runs[i].Error))
	}
	return &archivedRunList{Runs: runs, After: after, Notes: notes, ErrorSpans: spans}, err
}
