package evidence

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/internal/base/textfile"
)

// ErrNoEvidence is returned if a directory does not exist or contains no execution log.
var ErrNoEvidence = errors.New("no evidence")

const (
	maxReadLine = 64 << 10 // far above the writer's limit; longer lines are reported as unreadable
	maxJobsFile = 64 << 20
)

// Evidence holds the parsed contents of an execution log directory.
type Evidence struct {
	Dir        string
	Runs       []Run        // sorted by start time, oldest first
	Executions []Record     // sorted by file and line
	Idle       []IdleFile   // announced sessions that executed nothing
	Sessions   []Session    // sessions described in account files
	Accounts   []Account    // reported outcomes of fire times for which no handler finished
	Torn       []Unreadable // truncated last lines, as left by a killed pod
	Unreadable []Unreadable // all other lines that could not be parsed
}

// A Record is an execution together with its location in the log.
type Record struct {
	Execution

	File string `json:"file"` // file name within the directory
	Line int    `json:"line"` // 1-based line number
}

// An IdleFile is the empty log file of a session that executed no jobs. The file exists because
// [Writer.Announce] creates it at the start of the session.
type IdleFile struct {
	File   string    `json:"file"`
	Opened time.Time `json:"opened"` // [Session.Opened], or the modification time if no account file gives a time
}

// An Unreadable value describes a log line that could not be parsed. [Check] reports the line as a
// violation, unless it is the truncated last line of a file.
type Unreadable struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
}

// Read parses the execution log in dir. It ignores unknown JSON fields. Lines that cannot be parsed
// are listed in the result.
//
// Read returns [ErrNoEvidence] if dir does not exist or contains no log files. It also returns an
// error if a job list file, such as jobs.json, is invalid.
//
// [Check] takes the current time as an argument. If pods are still running, get that time before
// you call Read. With a later time, Check may expect executions that were logged after Read, and
// report them as missing.
func Read(dir string) (*Evidence, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf(`%w to read: directory %s does not exist; check the path, or start the pods with "--evidence %s"`, ErrNoEvidence, dir, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the evidence directory: %w", err)
	}
	ev := &Evidence{Dir: dir}
	files := 0
	for _, entry := range entries {
		name := entry.Name()
		if entry.IsDir() || strings.HasPrefix(name, ".") {
			continue
		}
		switch {
		case strings.HasSuffix(name, executionsExt):
			err = ev.readLines(name, ev.addExecution)
		case strings.HasSuffix(name, accountExt):
			err = ev.readLines(name, ev.addAccount)
		case name == jobsFile, strings.HasPrefix(name, jobsPrefix) && strings.HasSuffix(name, ".json"):
			err = ev.readJobs(name)
		default:
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the evidence directory: %w", err)
		}
		files++
	}
	if files == 0 {
		return nil, fmt.Errorf(`%w to read: directory %s contains no execution log files; start the pods with "--evidence %s"`, ErrNoEvidence, dir, dir)
	}
	slices.SortStableFunc(ev.Runs, func(a, b Run) int {
		return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID))
	})
	ev.dateIdleFiles()
	return ev, nil
}

// dateIdleFiles replaces modification times with the times that the pods have logged. A modification
// time comes from the file system's clock, and it changes when the directory is copied.
func (ev *Evidence) dateIdleFiles() {
	sessions := sessionsByFile(ev.Sessions)
	for i, f := range ev.Idle {
		if opened := sessions[f.File].Opened; !opened.IsZero() {
			ev.Idle[i].Opened = opened.UTC()
		}
	}
}

// readJobs reads a jobs file and adds its test run. The latest test run normally appears in both
// jobs-<run>.json and jobs.json. jobs.json sorts last in the directory, so its contents replace the
// copy.
func (ev *Evidence) readJobs(name string) error {
	f, err := os.Open(filepath.Join(ev.Dir, name))
	if err != nil {
		return fmt.Errorf("cannot open the job list: %w", err)
	}
	defer f.Close() //nolint:errcheck // the file is read-only
	data, err := textfile.ReadAll(f, maxJobsFile)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
	}
	run, err := decodeRun(data)
	if err != nil {
		return fmt.Errorf("the job list %s is invalid: %w; remove the file", name, err)
	}
	if i := slices.IndexFunc(ev.Runs, func(r Run) bool { return r.ID == run.ID }); i >= 0 {
		ev.Runs[i] = run
		return nil
	}
	ev.Runs = append(ev.Runs, run)
	return nil
}

// readLines calls add for each line of the named file. It records the lines for which add returns
// an error.
func (ev *Evidence) readLines(name string, add func(name string, n int, line []byte) error) error {
	f, err := os.Open(filepath.Join(ev.Dir, name))
	if err != nil {
		return fmt.Errorf("cannot open the log file: %w", err)
	}
	defer f.Close() //nolint:errcheck // the file is read-only
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
	}
	if info.Size() == 0 && strings.HasSuffix(name, executionsExt) {
		ev.Idle = append(ev.Idle, IdleFile{File: name, Opened: info.ModTime().UTC()})
		return nil
	}
	lines := bufio.NewReaderSize(textfile.Reader(f), maxReadLine)
	for n := 1; ; n++ {
		line, err := lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			err = skipLine(lines)
			ev.Unreadable = append(ev.Unreadable, Unreadable{name, n, fmt.Sprintf("longer than %d bytes", maxReadLine)})
		} else {
			ev.addLine(name, n, line, add)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot read line %d of %s: %w", n, name, err)
		}
	}
}

// skipLine discards the rest of a line that is too long.
func skipLine(r *bufio.Reader) error {
	for {
		if _, err := r.ReadSlice('\n'); !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
}

// addLine passes one line to add and records any failure. A last line that lacks only its newline
// is accepted, because its handler had finished.
func (ev *Evidence) addLine(name string, n int, line []byte, add func(name string, n int, line []byte) error) {
	text, ended := bytes.CutSuffix(line, []byte{'\n'})
	if len(bytes.TrimSpace(text)) == 0 {
		return
	}
	switch err := add(name, n, text); {
	case err == nil:
	case ended:
		ev.Unreadable = append(ev.Unreadable, Unreadable{name, n, err.Error()})
	default:
		ev.Torn = append(ev.Torn, Unreadable{name, n, "stops in the middle; its pod was killed while writing, or is writing now"})
	}
}

func (ev *Evidence) addExecution(name string, n int, line []byte) error {
	e, err := decodeExecution(line)
	if err == nil {
		ev.Executions = append(ev.Executions, Record{Execution: e, File: name, Line: n})
	}
	return err
}
