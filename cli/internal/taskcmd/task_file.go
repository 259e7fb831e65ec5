package taskcmd

import (
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textfile"
)

// maxTaskFile is the size limit of --file.
const maxTaskFile = 256 << 20

// A taskFile decodes the tasks of --file, one at a time.
type taskFile struct {
	name     string
	defaults *taskDefaults
}

// A taskLine is one task of a file, or the reason why it is malformed.
type taskLine struct {
	task core.Task
	err  error
	line int // the line on which the task starts
	size int // the length of the task in the file
}

// tasks iterates over the tasks in the input. It ends after a syntax error, and yields an error only
// if the input cannot be read as text.
func (f *taskFile) tasks(in io.Reader) iter.Seq2[taskLine, error] {
	return func(yield func(taskLine, error) bool) {
		values := newValueReader(textfile.Reader(in))
		for {
			value, line, err := values.next()
			switch {
			case values.readErr != nil:
				yield(taskLine{}, fmt.Errorf("--file: read %s: %w", f.name, values.readErr))
				return
			case errors.Is(err, io.EOF):
				return
			case err != nil:
				yield(taskLine{line: line, err: err}, nil)
				return
			}
			task, err := f.defaults.decodeTask(value)
			if !yield(taskLine{task: task, err: err, line: line, size: len(value)}, nil) {
				return
			}
		}
	}
}

// check returns the number of tasks in the input, or the errors of its invalid lines.
func (f *taskFile) check(in io.Reader) (count int, _ error) {
	invalid := lineErrors{file: f.name}
	for t, err := range f.tasks(in) {
		if err != nil {
			return 0, err
		}
		if t.err == nil {
			t.err = t.task.Validate()
		}
		if t.err != nil {
			invalid.add(t.line, t.err)
		}
		count++
	}
	return count, invalid.err()
}

// maxLineErrors is the number of lines whose errors a command reports.
const maxLineErrors = 10

// lineErrors collects the errors of the first few lines of a file, and counts the others.
type lineErrors struct {
	file  string
	first []error
	count int
}

func (e *lineErrors) add(line int, err error) {
	if e.count++; e.count <= maxLineErrors {
		e.first = append(e.first, fmt.Errorf("%s, line %d: %w", e.file, line, err))
	}
}

func (e *lineErrors) err() error {
	if e.count > maxLineErrors {
		return errors.Join(errors.Join(e.first...), fmt.Errorf("and %d more", e.count-maxLineErrors))
	}
	return errors.Join(e.first...)
}
