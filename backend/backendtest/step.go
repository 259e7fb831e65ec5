package backendtest

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
)

// A stepFailure is the panic with which a failed step ends its case. A step is a method of env that
// returns no error, such as connect or mustApply. A check, such as wantRecords, returns one.
type stepFailure struct{ err error }

// failf ends the case, as [testing.T.Fatalf] would. The error begins with the line of the case that
// called the step. Another goroutine may call a step only inside [catch].
func failf(format string, args ...any) {
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	frame, more := frames.Next()
	for more && (strings.Contains(frame.Function, ".(*env).") || !strings.Contains(frame.Function, "/backendtest.")) {
		frame, more = frames.Next()
	}
	panic(stepFailure{fmt.Errorf("%s:%d: %w", filepath.Base(frame.File), frame.Line, fmt.Errorf(format, args...))})
}

// catch returns the result of fn, or the error of the step that ended fn.
func catch(fn func() error) (err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case stepFailure:
			err = v.err
		default:
			panic(v)
		}
	}()
	return fn()
}
