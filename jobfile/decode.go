package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// MaxLength is the maximum size of a job file that [Read] accepts, in bytes. It allows for 100,000
// jobs of 600 bytes each. [OpenStream] reads larger files.
const MaxLength = 64 << 20

// A File holds the contents of a job file.
type File struct {
	// Name is the value of the file's "name" field, or "" if there is none. If several files are
	// imported into one store, this name identifies the source file of each job.
	Name string

	Jobs []core.Job

	// Paused maps job IDs to pause settings. Each job in the map is paused when it is imported.
	Paused map[string]core.Paused

	// Progress holds the state that was exported with each job, keyed by job ID. This state
	// includes the number of runs so far and the fire times to skip. See
	// [core.PutOptions.Progress].
	Progress map[string]core.Progress

	// Calendars lists the calendars to create on import if they do not exist yet. See
	// [core.PutOptions.Calendars].
	Calendars []core.Calendar

	// The Lapsed field lists the jobs with outdated schedules. A schedule is outdated if an earlier
	// version of belfry accepted it but this version does not. The map's keys are job IDs, and its
	// values are the validation errors.
	//
	// Importing one of these jobs succeeds only if the store already has the job with the same
	// schedule. In that case, the stored job continues to run.
	Lapsed map[string]error
}

// Read parses and validates a job file. The name argument is the file name to show in errors.
//
// The file may contain JSON, or one or more YAML documents. If the file name ends in ".json", only
// JSON is allowed. A file with no jobs must contain "jobs: []".
//
// Read checks that job IDs are unique and that every job is valid. If the file is invalid, the
// returned error wraps one [*Error] for each problem, in line order. If reading from r fails, Read
// returns that I/O error.
//
// Read does not fail on a schedule that only an earlier version of belfry accepted. It records that
// problem in [File.Lapsed].
func Read(name string, r io.Reader) (*File, error) {
	d := &decoder{problems: problems{file: name}, idLines: make(map[string]int)}
	data, err := textfile.ReadAll(r, MaxLength)
	if large, ok := errors.AsType[*textfile.TooLargeError](err); ok {
		d.add(0, "", "%v; split it into several files", large)
		return nil, d.err()
	}
	if noText, ok := errors.AsType[*textfile.NoTextError](err); ok {
		d.add(noText.Line, "", "the line %s; %s", noText.Problem, noText.Remedy)
		return nil, d.err()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the job file %s: %w", name, err)
	}
	var open openExports
	for line := range bytes.Lines(data) {
		open.read(line)
	}
	if open > 0 {
		d.add(0, "", "%s", incompleteExport)
		return nil, d.err()
	}
	d.read.Jobs = d.file(data)
	if err := d.err(); err != nil {
		return nil, err
	}
	return &d.read, nil
}

type decoder struct {
	problems

	read       File
	idLines    map[string]int // line on which each job ID is defined
	hasContent bool           // the file has a job or a job list, even an empty list

	checksID func(id string) bool // if set, selects the IDs that are recorded in idLines
}

func (d *decoder) file(data []byte) []core.Job {
	docs, errs := parse(d.problems.file, data)
	d.addParseErrors(errs)
	jobs := d.documents(docs)
	d.requireContent()
	return jobs
}

func (d *decoder) documents(docs []*node) []core.Job {
	var jobs []core.Job
	for _, doc := range docs {
		list := d.entries(doc)
		for i, n := range list {
			if d.full() {
				return nil
			}
			jobs = append(jobs, d.job(n))
			list[i] = nil // free the node early; nodes dominate memory use for large files
		}
	}
	return jobs
}

func (d *decoder) requireContent() {
	if !d.hasContent && len(d.list) == 0 {
		d.add(0, "", `the file contains no jobs; write "jobs:" followed by a list of jobs`)
	}
}

// jsonStart matches the typical start of a JSON file. Hand-written YAML rarely starts this way, so
// parse uses it to report invalid JSON as JSON.
var jsonStart = regexp.MustCompile(`^(//.*\s+|/\*)*(\{\s*"|\[\s*\{\s*")`)

// parse detects whether data is JSON or YAML and returns its documents.
func parse(name string, data []byte) ([]*node, []error) {
	if many, ok := errors.AsType[*textfile.TooManyValuesError](textfile.CheckYAML(data)); ok {
		return nil, []error{&lineError{many.Line, many.Problem}}
	}
	start := bytes.TrimLeft(data, " \t\r\n")
	looksJSON := len(start) > 0 && (start[0] == '{' || start[0] == '[') && json.Valid(data)
	if !looksJSON && !strings.HasSuffix(strings.ToLower(name), ".json") {
		docs, errs := parseYAML(data)
		if len(docs) > 0 || len(errs) == 0 || !jsonStart.Match(start) {
			return docs, errs
		}
	}
	if len(start) == 0 {
		return nil, nil
	}
	n, err := parseJSON(data)
	if err != nil {
		return nil, []error{err}
	}
	return []*node{n}, nil
}

// entries returns the job nodes of a document. The document can be an object with a "jobs" list, a
// bare list or a single job.
func (d *decoder) entries(doc *node) []*node {
	switch doc.kind {
	case kindNull: // an empty document
		return nil
	case kindList:
		d.hasContent = true
		return doc.items
	case kindObject:
		d.hasContent = true
		if doc.get("jobs") == nil {
			return []*node{doc}
		}
		return d.listed(doc)
	case kindBool, kindNumber, kindText:
	}
	d.add(doc.line, "", `the file contains %s; expected a "jobs:" list, a bare list of jobs or a single job`, doc.describe())
	return nil
}

// maxFileName is the maximum length of [File.Name] in bytes. It is small because the name is stored
// with every job.
const maxFileName = 100

func (d *decoder) listed(doc *node) []*node {
	var jobs []*node
	for _, f := range doc.fields {
		switch {
		case f.name == "jobs" && f.value.kind == kindList:
			jobs = f.value.items
		case f.name == calendarsField:
			d.calendars(f.value)
		case f.name == "name" && f.value.kind == kindText && len(f.value.text) <= maxFileName:
			d.read.Name = f.value.text
		case f.name == "name":
			d.add(f.line, "", "name is %s; write text of at most %d bytes that identifies this set of jobs", f.value.describe(), maxFileName)
		case f.name == "jobs" && f.value.kind != kindNull:
			d.add(f.line, "", "jobs is %s, not a list of jobs", f.value.describe())
		case f.name != "jobs" && !strings.HasPrefix(f.name, "x-"):
			d.add(f.line, "", `unknown top-level field %q; move it into a job, or name it "x-..." if it only holds YAML anchors`, shorten(f.name))
		}
	}
	return jobs
}
