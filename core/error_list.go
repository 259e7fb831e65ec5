package core

import (
	"errors"
	"fmt"

	"github.com/belfry-io/belfry/core/internal/validate"
)

// An errorList collects the errors of an operation on many jobs, using a bounded amount of memory.
type errorList struct {
	listed  []error
	omitted int
	example error // one of the omitted errors
}

// add adds errors to the list. Among the omitted errors, a failure of the store takes precedence as
// the example, because the caller may need to retry.
func (l *errorList) add(errs ...error) {
	for _, err := range errs {
		if len(l.listed) < validate.MaxListed {
			l.listed = append(l.listed, err)
			continue
		}
		l.omitted++
		takesPrecedence := isRejection(l.example) && !isRejection(err)
		if l.example == nil || takesPrecedence {
			l.example = err
		}
	}
}

// isRejection reports whether err is about the request, so that repeating the request cannot help.
func isRejection(err error) bool {
	return errors.Is(err, ErrInvalid) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrForbidden)
}

// isPermanent reports whether repeating a read cannot help.
func isPermanent(err error) bool {
	return isRejection(err) || errors.Is(err, ErrClosed) || errors.Is(err, ErrFormat) || errors.Is(err, ErrMigrated)
}

// err returns the errors combined with [errors.Join], or nil if there are none.
func (l *errorList) err() error {
	if l.omitted == 0 {
		return errors.Join(l.listed...)
	}
	return errors.Join(append(l.listed, fmt.Errorf("and %d more errors, such as: %w", l.omitted, l.example))...)
}
