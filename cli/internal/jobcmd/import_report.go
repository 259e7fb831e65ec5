package jobcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/jobfile"
)

// maxErrors is the maximum number of rejected jobs that are reported individually.
const maxErrors = 10

// An importReport prints the changes and collects the errors of an import or its dry run, in
// constant memory. JSON and YAML list every change. A long table lists only the notable changes and
// the totals.
type importReport struct {
	out   io.Writer
	file  string
	table bool
	list  *output.List // for JSON and YAML

	changes, rejected int
	count             map[jobfile.ChangeKind]int
	first, notable    []jobfile.Change // the rows of a short and of a long table
	errs              []error
}

func newImportReport(out io.Writer, format, file string) *importReport {
	return &importReport{out: out, file: file, table: format == output.FormatTable, list: output.NewList(out, format), count: map[jobfile.ChangeKind]int{}}
}

// add records the result for one job. It returns an error if the output cannot be written.
func (r *importReport) add(ch jobfile.Change, rejection error) error {
	if rejection != nil {
		if r.rejected++; r.rejected <= maxErrors {
			r.errs = append(r.errs, rejection)
		}
		return nil // end returns the rejection
	}
	if r.changes++; !r.table {
		return r.list.Add(ch, nil)
	}
	if r.changes <= output.MaxRows {
		r.first = append(r.first, ch)
	}
	routine := ch.Note == "" && (ch.Kind == jobfile.Same || ch.Kind == jobfile.Create)
	if r.count[ch.Kind]++; !routine && r.count[ch.Kind] <= output.MaxRows {
		r.notable = append(r.notable, ch)
	}
	return nil
}

// end completes the output and returns the import's errors. cause is the error that stopped the
// import, if any.
func (r *importReport) end(cause error) error {
	if cause != nil {
		return r.list.End(cause)
	}
	if n := r.rejected - maxErrors; n > 0 {
		r.errs = append(r.errs, fmt.Errorf("%d more jobs in the file were rejected, but their errors are not shown: %w", n, core.ErrInvalid))
	}
	if r.table {
		return errors.Join(output.WriteTable(r.out, r.write), errors.Join(r.errs...))
	}
	return errors.Join(r.list.End(nil), errors.Join(r.errs...))
}

func (r *importReport) write(w io.Writer) {
	if r.changes == 0 && r.rejected == 0 {
		fmt.Fprintf(w, "there are no jobs in %s, so nothing changes\n", output.Cell(r.file))
		return
	}
	rows := r.first
	if r.changes > output.MaxRows {
		rows = r.notable
	}
	for _, ch := range rows {
		what := strings.Join(ch.Fields, ", ")
		if ch.Kind == jobfile.Older {
			what = "not changed: its revision is lower than the stored revision"
		}
		if ch.Note != "" {
			what = strings.TrimPrefix(what+"; "+ch.Note, "; ")
		}
		output.Row(w, ch.Kind, ch.ID, what)
	}
	if r.changes <= output.MaxRows {
		return
	}
	for _, kind := range []jobfile.ChangeKind{jobfile.Create, jobfile.Update, jobfile.Same, jobfile.Older, jobfile.OnlyThere, jobfile.Delete} {
		if r.count[kind] > 0 {
			output.Row(w, kind, output.Plural(r.count[kind], "job"), "")
		}
	}
}
