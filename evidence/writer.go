package evidence

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

const (
	executionsExt = ".jsonl"
	jobsFile      = "jobs.json"
	jobsPrefix    = "jobs-" // jobs-<run>.json: a copy of jobs.json that later runs do not replace

	// maxLine is the maximum length of a line, including the newline. Writes of up to 4,096 bytes
	// stay in one piece even if the directory is not on a local disk.
	maxLine = 4096

	// maxNamePart limits the length of a pod name, session ID or run ID in a file name. A whole
	// file name is limited to 255 bytes.
	maxNamePart = 100

	// Everyone may read the files, because the analyzer may run as another user.
	dirMode  fs.FileMode = 0o755
	fileMode fs.FileMode = 0o644
)

// A Writer appends executions to the log in a directory, using one file for each pod and session.
// It is safe for concurrent use, and several pods in one process may share it.
//
// Write passes each line to the operating system in a single call before returning. The line
// therefore survives a process crash, but not a machine crash.
type Writer struct {
	dir string

	mu     sync.Mutex
	files  map[string]*appender // keyed by file name
	closed bool
}

// An appender is an open log file. It tracks whether the last line was only partly written.
type appender struct {
	file *os.File
	torn bool
}

// NewWriter returns a Writer for dir. It does not create the directory or any file until the first
// write.
func NewWriter(dir string) *Writer {
	return &Writer{dir: dir, files: make(map[string]*appender)}
}

// Announce creates the log files for a new session. Calling Announce is optional. If you call it,
// do so before the session runs any job.
//
// [Check] uses the files to detect idle pods. If two sessions have the same pod name, the files
// also show whether one pod restarted or two pods share the name.
func (w *Writer) Announce(pod, session string) error {
	err := w.writeAccount(pod, session)
	if err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		_, err = w.open(fileName(pod, session, executionsExt))
	}
	if err != nil {
		return fmt.Errorf("cannot create the log files for pod %s (session %s): %w", pod, session, err)
	}
	return nil
}

// Write appends one execution to the log. It returns an error if a required field is missing or the
// line would exceed 4 KiB. After Close, it returns an error that wraps [fs.ErrClosed].
func (w *Writer) Write(e Execution) error {
	if err := w.write(e.utc()); err != nil {
		return fmt.Errorf("cannot log the execution of job %s (fire time %s, attempt %d): %w", e.Job, stamp(e.Fire), e.Attempt, err)
	}
	return nil
}

func (w *Writer) write(e Execution) error {
	if err := e.validate(); err != nil {
		return err
	}
	line, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	line = append(line, '\n')
	if len(line) > maxLine {
		return fmt.Errorf("the line has %d bytes, but the limit is %d", len(line), maxLine)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a, err := w.open(fileName(e.Pod, e.Session, executionsExt))
	if err != nil {
		return err
	}
	return a.append(line)
}

// append writes a line. After a short write, such as on a full disk, it starts the next line with a
// newline so that only the truncated execution is lost.
func (a *appender) append(line []byte) error {
	if a.torn {
		line = append([]byte{'\n'}, line...)
	}
	n, err := a.file.Write(line)
	if n > 0 {
		a.torn = n < len(line)
	}
	return err
}

func (w *Writer) open(name string) (*appender, error) {
	if w.closed {
		return nil, fs.ErrClosed
	}
	if a := w.files[name]; a != nil {
		return a, nil
	}
	if err := os.MkdirAll(w.dir, dirMode); err != nil {
		return nil, fmt.Errorf("create evidence directory: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(w.dir, name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, fileMode)
	if err != nil {
		return nil, fmt.Errorf("open evidence file: %w", err)
	}
	a := &appender{file: f}
	w.files[name] = a
	return a, nil
}

// Close closes the log files. Further calls to Close do nothing.
func (w *Writer) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	var errs []error
	for _, a := range w.files {
		if err := a.file.Close(); err != nil {
			errs = append(errs, fmt.Errorf("close evidence file: %w", err))
		}
	}
	clear(w.files)
	return errors.Join(errs...)
}

// WriteJobs writes the description of a test run to two files in dir:
//
//   - jobs.json, which the next test run overwrites
//   - jobs-<run>.json, a permanent copy that has the test run's ID in its name
//
// Each file is written atomically. Calling WriteJobs again with the same ID replaces both files.
func WriteJobs(dir string, run Run) error {
	run = run.utc()
	if err := run.validate(); err != nil {
		return fmt.Errorf("cannot write the job list: %w", err)
	}
	data, err := json.MarshalIndent(run, "", "  ")
	if err != nil {
		return fmt.Errorf("cannot write the job list for test run %s: %w", run.ID, err)
	}
	data = append(data, '\n')
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return fmt.Errorf("cannot write the job list for test run %s: %w", run.ID, err)
	}
	for _, name := range []string{jobsPrefix + namePart(run.ID) + ".json", jobsFile} {
		if err := replaceFile(filepath.Join(dir, name), data); err != nil {
			return fmt.Errorf("cannot write the job list for test run %s: %w", run.ID, err)
		}
	}
	return nil
}

// replaceFile replaces path atomically by writing a temporary file and renaming it.
func replaceFile(path string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".jobs-*.tmp")
	if err != nil {
		return fmt.Errorf("create temporary file: %w", err)
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(fileMode), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// fileName returns the name of a session's file with the given extension. Names do not collide,
// because session IDs are unique and need no escaping.
func fileName(pod, session, ext string) string {
	return namePart(pod) + "-" + namePart(session) + ext
}

// namePart makes s safe to use in a file name. Users choose pod names, which could be "../a" or
// "west/1".
func namePart(s string) string {
	clean := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_', r == '-', r == '.':
			return r
		}
		return '_'
	}, s)
	clean = clean[:min(len(clean), maxNamePart)]
	if clean == "" || clean[0] == '.' { // no hidden files
		return "_" + clean
	}
	return clean
}
