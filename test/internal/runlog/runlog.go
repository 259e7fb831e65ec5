// Package runlog writes and reads the log in which one test pod records what its handlers really
// did. Each line is a JSON object and a single unbuffered write, so it survives SIGKILL.
//
// [Run] decides whether work is missing or was repeated, for the task fault tests, the nemesis and the
// migration tests. The simulation in test/sim has an independent checker.
package runlog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Step is the kind of a [Line].
type Step string

// The steps of a run, and of the pod's sessions.
const (
	Start         Step = "start"  // the handler has started
	End           Step = "end"    // the handler is about to return
	Stored        Step = "stored" // the store has confirmed the success
	SessionOpened Step = "opened"
	SessionLost   Step = "lost"
)

// A Line is one entry of the log. Fields that do not apply to its Step are zero.
type Line struct {
	Step    Step         `json:"step"`
	Time    time.Time    `json:"time"`
	Trigger core.Trigger `json:"trigger,omitzero"`
	Attempt int          `json:"attempt,omitempty"`
	Session string       `json:"session,omitempty"`
	Token   uint64       `json:"token,omitempty"`
	Claimed time.Time    `json:"claimed,omitzero"`
	After   core.Trigger `json:"after,omitzero"` // the upstream run
	Nominal time.Time    `json:"nominal,omitzero"`
}

// A Writer appends to a log. It is safe for concurrent use.
type Writer struct{ file *os.File }

// Append opens a log for writing, and creates it if necessary.
func Append(path string) (*Writer, error) {
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	return &Writer{file}, err
}

// Add writes a line with the current time. It panics if the write fails, because a test cannot
// judge an incomplete log.
func (w *Writer) Add(line *Line) {
	line.Time = time.Now()
	if err := json.NewEncoder(w.file).Encode(line); err != nil {
		panic(err)
	}
}

// Close closes the log.
func (w *Writer) Close() error { return w.file.Close() }

// A Reader follows a log that may still be growing.
type Reader struct {
	source io.Reader
	rest   []byte // an incomplete last line
}

// NewReader returns a Reader for the log in source.
func NewReader(source io.Reader) *Reader { return &Reader{source: source} }

// Next returns the complete lines that were added since the previous call.
func (r *Reader) Next() ([]Line, error) {
	text, err := io.ReadAll(r.source)
	if err != nil {
		return nil, err
	}
	text = slices.Concat(r.rest, text)
	end := bytes.LastIndexByte(text, '\n') + 1
	r.rest = slices.Clone(text[end:])
	var lines []Line
	for encoded := range bytes.Lines(text[:end]) {
		var line Line
		if err := json.Unmarshal(encoded, &line); err != nil {
			return nil, fmt.Errorf("line %q: %w", encoded, err)
		}
		lines = append(lines, line)
	}
	return lines, nil
}
