package storetype

import (
	"fmt"

	"github.com/belfry-io/belfry/core/internal/errs"
)

// A FieldError describes an invalid field and how to fix it. It wraps core.ErrInvalid.
type FieldError struct {
	Field   string // field name as written in job files, such as "schedule" or "retry.max"
	Problem string // the problem, including the invalid value: `cron field 2: "25" is not in the range 0-23`
	Remedy  string // how to fix the problem; may be empty
}

// Error returns a message in the format "field: problem; remedy".
func (e *FieldError) Error() string {
	if e.Remedy == "" {
		return fmt.Sprintf("%s: %s", e.Field, e.Problem)
	}
	return fmt.Sprintf("%s: %s; %s", e.Field, e.Problem, e.Remedy)
}

// Unwrap returns core.ErrInvalid.
func (*FieldError) Unwrap() error { return errs.ErrInvalid }
