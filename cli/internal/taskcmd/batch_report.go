package taskcmd

import (
	"fmt"
	"io"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
)

// A lineResult is the output for one task of a file.
type lineResult struct {
	*core.Enqueued // nil if Error is set

	Line  int    `json:"line"`
	Error string `json:"error,omitempty"`
}

// A batchReport collects the output of --file in constant memory. It is printed only at the end, so
// that a closed or blocked pipe cannot interrupt the enqueueing.
type batchReport struct {
	count, added, duplicates, replaced, failed int

	list    *output.List // writes to spool; nil for the table format, which has only totals
	listErr error
	spool   cmdutil.Spool
}

func newBatchReport(format string) *batchReport {
	r := &batchReport{}
	if format != output.FormatTable {
		r.list = output.NewList(&r.spool, format)
	}
	return r
}

func (r *batchReport) add(line int, result *core.EnqueueResult) {
	r.count++
	item := lineResult{Enqueued: &result.Enqueued, Line: line}
	switch {
	case result.Err != nil:
		item = lineResult{Line: line, Error: result.Err.Error()}
		r.failed++
	case result.Duplicate:
		r.duplicates++
	case result.Replaced:
		r.replaced++
	default:
		r.added++
	}
	if r.list != nil && r.listErr == nil {
		r.listErr = r.list.Add(item, nil)
	}
}

func (r *batchReport) print(w io.Writer) error {
	if r.list == nil {
		_, err := fmt.Fprintln(w, r.totals())
		return output.WrapWriteError(err)
	}
	var text io.Reader
	err := r.list.End(r.listErr)
	if err == nil {
		text, err = r.spool.Reader()
	}
	if err != nil {
		return fmt.Errorf("%s, but the results cannot be listed: %w", r.totals(), err)
	}
	_, err = io.Copy(w, text)
	return output.WrapWriteError(err)
}

func (r *batchReport) totals() string {
	text := "enqueued " + output.Plural(r.added, "task")
	note := func(n int, what string) {
		if n > 0 {
			text += fmt.Sprintf(", %d %s", n, what)
		}
	}
	note(r.replaced, "replaced")
	note(r.duplicates, "already stored")
	note(r.failed, "failed")
	return text
}
