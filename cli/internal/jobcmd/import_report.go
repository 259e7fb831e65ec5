package jobcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/jobsync"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/jobfile"
)

// An importReport prints the changes and collects the errors of an import or its dry run, in
// constant memory. JSON and YAML list every change. A long table lists only the notable changes and
// the totals.
type importReport struct {
	out   io.Writer
	input string // names the files
	table bool
	list  *output.List // for JSON and YAML

	changes        int
	count          map[jobfile.ChangeKind]int
	first, notable []jobfile.Change // the rows of a short and of a long table
	rejected       jobsync.Rejections
}

func newImportReport(out io.Writer, format, input string) *importReport {
	return &importReport{out: out, input: input, table: format == output.FormatTable, list: output.NewList(out, format), count: map[jobfile.ChangeKind]int{}}
}

// add records the result for one job. It returns an error if the output cannot be written.
func (r *importReport) add(ch jobfile.Change, rejection error) error {
	if rejection != nil {
		r.rejected.Add(rejection)
		return nil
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

// end completes the output. cause is the error that stopped the import, if any, and end returns it.
func (r *importReport) end(cause error) error {
	if cause == nil && r.table {
		return output.WriteTable(r.out, r.write)
	}
	return r.list.End(cause)
}

func (r *importReport) write(w io.Writer) {
	if r.changes == 0 {
		fmt.Fprintf(w, "there are no jobs in %s, so nothing changes\n", output.Cell(r.input))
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
