package archive

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Reader reads archived logs and outcomes. Its arguments and results are plain data.
type Reader interface {
	// Log describes the log of one attempt. It returns [ErrNoLog] if there is none.
	Log(ctx context.Context, q LogQuery) (Log, error)

	// Bytes returns a page of a log by byte offset.
	Bytes(ctx context.Context, q BytesQuery) (BytesPage, error)

	// Lines returns a page of a log by line number, or the lines that match a search.
	Lines(ctx context.Context, q LinesQuery) (LinesPage, error)

	// Outcomes returns a job's outcomes, newest first, with one outcome for each trigger. They
	// include the runs of [core.Scheduler.RunWith]. Each has the last 1 KiB of its output.
	Outcomes(ctx context.Context, q OutcomeQuery) iter.Seq2[core.Outcome, error]

	// Missing returns one sentence for each reason why the result of Outcomes may be incomplete.
	Missing(ctx context.Context, q OutcomeQuery) ([]string, error)
}

// Errors of a [Reader]. Both wrap [core.ErrNotFound].
var (
	ErrNoArchive error = notFoundError("no pod has an archive")
	ErrNoLog     error = notFoundError("the log is not in the archive")
)

// ErrIncomplete is wrapped by the last item of [Finder.Outcomes] and [Audit] if one of several
// archives could not be read. The items before it are complete for the other archives.
var ErrIncomplete = errors.New("an archive could not be read")

type notFoundError string

func (e notFoundError) Error() string { return string(e) }

func (notFoundError) Unwrap() error { return core.ErrNotFound }

// A LogQuery selects the log of one attempt.
type LogQuery struct {
	Job     string    `json:"job"`
	Fire    time.Time `json:"fire,omitzero"`     // zero selects the latest run that has a log
	Attempt int       `json:"attempt,omitempty"` // 0 selects the latest attempt that has a log
	Pod     string    `json:"pod,omitempty"`     // optional name of the pod that ran the attempt; identifies the host of an unreachable log
}

// A Log describes the archived output of one attempt.
type Log struct {
	core.Trigger

	Attempt  int   `json:"attempt"`
	Attempts []int `json:"attempts"` // all attempts of the run that have a log, in ascending order
	Size     int64 `json:"size"`     // bytes, including gaps
	Lines    int64 `json:"lines"`    // lines as a terminal would show them, including gaps
	Complete bool  `json:"complete"` // the end of the output is known; false during the attempt, and if its pod was killed
	Gaps     []Gap `json:"gaps,omitempty"`

	// Redraws is the greatest number of lines by which the output has moved the cursor up. A client
	// that follows the log must read that many lines again, in addition to the last line.
	Redraws int `json:"redraws,omitempty"`
}

// A Gap is a part of a log that was dropped, has expired or has not been uploaded yet.
type Gap struct {
	Offset int64 `json:"offset"`
	Size   int64 `json:"size"`
	Line   int64 `json:"line"` // number of the line in which the gap starts
}

// String describes the gap.
func (g Gap) String() string {
	return fmt.Sprintf("%d bytes from line %d are missing: they have expired, or the archive did not accept them in time", g.Size, g.Line)
}

// Query returns the query that selects exactly this log.
func (l *Log) Query() LogQuery { return LogQuery{Job: l.Job, Fire: l.Fire, Attempt: l.Attempt} }

// Notes returns one sentence for each part of the output that the log lacks.
func (l *Log) Notes() []string {
	var notes []string
	for _, g := range l.Gaps {
		notes = append(notes, g.String())
	}
	if !l.Complete {
		notes = append(notes, "the log is incomplete: the attempt is still running, or its pod has not uploaded the rest or was killed")
	}
	return notes
}

// A BytesQuery selects up to about 4 MiB of a log.
type BytesQuery struct {
	LogQuery

	Offset int64 `json:"offset"`
}

// A BytesPage is a contiguous part of a log.
type BytesPage struct {
	Offset int64  `json:"offset"` // offset of Data; greater than the requested offset after a gap
	Data   []byte `json:"data"`   // empty only at the end of the log
}

// An OutcomeQuery selects outcomes by their end time.
type OutcomeQuery struct {
	Job     string    `json:"job"`
	AllJobs bool      `json:"all_jobs,omitempty"` // with an empty Job, select the outcomes of all jobs and tasks
	Since   time.Time `json:"since,omitzero"`     // inclusive; zero means no limit
	Until   time.Time `json:"until,omitzero"`     // exclusive; zero means no limit
}

// Pages returns the content of a log as a series of pages. Each gap is replaced by a line that
// gives its size.
func Pages(ctx context.Context, r Reader, l *Log) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for at := int64(0); at < l.Size; {
			page, err := r.Bytes(ctx, BytesQuery{LogQuery: l.Query(), Offset: at})
			if err != nil {
				yield(nil, err)
				return
			}
			if len(page.Data) == 0 {
				page.Offset = l.Size
			}
			if page.Offset > at && !yield(fmt.Appendf(nil, "\n[belfry: %d bytes are missing here]\n", page.Offset-at), nil) {
				return
			}
			if at = page.Offset + int64(len(page.Data)); !yield(page.Data, nil) {
				return
			}
		}
	}
}
