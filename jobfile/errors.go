package jobfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// An Error describes one problem in a job file. It matches [core.ErrInvalid] in errors.Is.
type Error struct {
	File    string // file name as passed to Read
	Line    int    // 1-based line number; 0 if the problem concerns the whole file
	Job     string // ID of the affected job, if known
	Problem string // the field name, the problem and the remedy

	// Parts holds the same message as [Error.Problem], but split into the name of the invalid
	// field, the problem and the remedy. It is intended for user interfaces, and is nil if the
	// message cannot be split.
	//
	// Parts.Field is set only if the problem concerns exactly one field in the job file.
	Parts *core.FieldError
}

// Error returns a message in the format "file:line: job id: problem". Editors and terminals turn
// the "file:line" prefix into a link.
func (e *Error) Error() string {
	where := e.File
	if e.Line > 0 {
		where = fmt.Sprintf("%s:%d", e.File, e.Line)
	}
	if e.Job != "" {
		where += ": job " + e.Job
	}
	return where + ": " + e.Problem
}

// Is reports whether target is [core.ErrInvalid].
func (*Error) Is(target error) bool { return target == core.ErrInvalid }

// maxErrors is the maximum number of errors reported for one file.
const maxErrors = 100

// problems collects the errors found in a file.
type problems struct {
	file string
	list []*Error
}

// maxProblems is the number of problems after which validation stops.
const maxProblems = 2000

func (p *problems) full() bool { return len(p.list) >= maxProblems }

func (p *problems) add(line int, job, format string, args ...any) {
	p.list = append(p.list, &Error{File: p.file, Line: line, Job: shorten(job), Problem: fmt.Sprintf(format, args...)})
}

// addParseErrors records errors of type *lineError.
func (p *problems) addParseErrors(errs []error) {
	for _, err := range errs {
		if at, ok := errors.AsType[*lineError](err); ok {
			p.add(at.line, "", "%s", at.problem)
		}
	}
}

// addParts records a problem whose field, description and remedy are known separately.
func (p *problems) addParts(line int, job string, parts *core.FieldError) {
	p.add(line, job, "%s", strings.TrimPrefix(parts.Error(), ": "))
	p.list[len(p.list)-1].Parts = parts
}

// err returns the problems joined in line order, or nil if there are none.
func (p *problems) err() error {
	slices.SortStableFunc(p.list, func(a, b *Error) int { return cmp.Compare(a.Line, b.Line) })
	errs := make([]error, 0, len(p.list))
	for i, e := range p.list {
		if i == maxErrors {
			errs = append(errs, &Error{File: p.file, Problem: fmt.Sprintf("and %d more problems", len(p.list)-maxErrors)})
			break
		}
		errs = append(errs, e)
	}
	if p.full() {
		errs = append(errs, &Error{File: p.file, Problem: "the rest of the file was not checked"})
	}
	return errors.Join(errs...)
}
