package jobfile

import (
	"bytes"
	"fmt"
	"io"

	"github.com/belfry-io/belfry/core"
)

// A YAML file that was cut off between two jobs is still valid YAML. A file that is written in
// several parts therefore has these two comments, and the reader requires the second after the first.
const (
	beginMark = "# belfry export: this file is complete only if it has the line \"" + endMark + "\""
	endMark   = "# end of belfry export"
)

// A Writer holds back at most this many jobs and bytes of payloads.
const (
	heldJobs  = 1000
	heldBytes = 1 << 20
)

// A Writer writes a job file of any size in constant memory. A small file is written by
// [Writer.Close], exactly as [File.Write] writes it. In a larger file, the calendars follow the jobs.
// [Read] and [OpenStream] refuse the output until Close has succeeded.
type Writer struct {
	w       io.Writer
	format  Format
	held    File
	bytes   int
	started bool
}

// NewWriter returns a Writer that writes to w.
func NewWriter(w io.Writer, format Format) *Writer { return &Writer{w: w, format: format} }

// Add appends a job with its pause and progress.
func (w *Writer) Add(job *core.JobStatus) error {
	if len(w.held.Jobs) == heldJobs || w.bytes > heldBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if w.held.Progress == nil {
		w.held.Progress, w.held.Paused = map[string]core.Progress{}, map[string]core.Paused{}
	}
	w.held.Jobs, w.held.Progress[job.ID] = append(w.held.Jobs, job.Job), job.Progress
	if w.bytes += job.Payload.Len(); job.Paused != nil {
		w.held.Paused[job.ID] = *job.Paused
	}
	return nil
}

// Close writes the remaining jobs and the calendars. It does not close the underlying writer.
func (w *Writer) Close(calendars []core.Calendar) error {
	if !w.started {
		w.held.Calendars = calendars
		return w.held.Write(w.w, w.format)
	}
	if err := w.flush(); err != nil {
		return err
	}
	var text []byte
	if len(calendars) > 0 {
		root, encode := &node{kind: kindObject}, writeYAML
		if w.format == JSON {
			encode = writeJSON
		}
		err := root.addJSON(calendarsField, calendars)
		if err == nil {
			text, err = encode(root)
		}
		if err != nil {
			return fmt.Errorf("encode calendars: %w", err)
		}
	}
	switch {
	case w.format == YAML:
		return w.write(string(text) + endMark + "\n")
	case text == nil:
		return w.write(jsonEnd)
	}
	return w.write("\n  ]," + string(text[1:]))
}

// Abort ends the output after an error. It adds a syntax error to a partly written file, so that
// earlier versions of belfry and other programs also refuse the file.
func (w *Writer) Abort() {
	if w.started {
		_ = w.write("\n@ incomplete: an error ended this export\n") // the caller already has an error
	}
}

// The text around the jobs in a JSON file that has no other fields.
const (
	jsonBegin = "{\n  \"jobs\": ["
	jsonEnd   = "\n  ]\n}\n"
)

// flush writes the held jobs, of which there is at least one.
func (w *Writer) flush() error {
	var page bytes.Buffer
	if err := w.held.Write(&page, w.format); err != nil {
		return err
	}
	text, before := page.Bytes(), ""
	switch {
	case w.format == YAML && !w.started:
		before = beginMark + "\n"
	case w.format == YAML:
		text = bytes.TrimPrefix(text, []byte("jobs:\n"))
	case !w.started:
		text = text[:len(text)-len(jsonEnd)]
	default:
		text, before = text[len(jsonBegin):len(text)-len(jsonEnd)], ","
	}
	w.held, w.bytes, w.started = File{}, 0, true
	return w.write(before + string(text))
}

func (w *Writer) write(text string) error {
	if _, err := io.WriteString(w.w, text); err != nil {
		return fmt.Errorf("cannot write the jobs: %w", err)
	}
	return nil
}

// openExports counts the exports that have begun and not ended in the lines read so far.
type openExports int

func (n *openExports) read(line []byte) {
	switch {
	case bytes.HasPrefix(line, []byte(beginMark)):
		*n++
	case *n > 0 && bytes.HasPrefix(line, []byte(endMark)):
		*n--
	}
}

const incompleteExport = `the file is an incomplete export, because it lacks the line "` + endMark +
	`"; export the jobs again, or delete the "# belfry export" comment if you shortened the file on purpose`
