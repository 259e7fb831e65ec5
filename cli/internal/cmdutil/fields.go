package cmdutil

import (
	"encoding"
	"errors"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// SetText parses a flag's value into a job field, if the flag was given.
func SetText(c *cli.Context, flag string, field encoding.TextUnmarshaler) error {
	if !c.IsSet(flag) {
		return nil
	}
	err := field.UnmarshalText([]byte(c.String(flag)))
	if fieldErr, ok := errors.AsType[*core.FieldError](err); ok {
		return &core.FieldError{Field: "--" + flag, Problem: fieldErr.Problem, Remedy: fieldErr.Remedy}
	}
	return err
}

// WithFlagNames replaces the field name in each [core.FieldError] with the flag that set the field.
func WithFlagNames(c *cli.Context, err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var errs []error
		for _, e := range joined.Unwrap() {
			errs = append(errs, WithFlagNames(c, e))
		}
		return errors.Join(errs...)
	}
	fieldErr, ok := errors.AsType[*core.FieldError](err)
	if !ok {
		return err
	}
	name := flagOf(c, fieldErr.Field)
	if name == "" {
		return err
	}
	if inner := errors.Unwrap(err); errors.Is(inner, fieldErr) { // it may join several field errors
		return WithFlagNames(c, inner)
	}
	return &core.FieldError{Field: name, Problem: fieldErr.Problem, Remedy: fieldErr.Remedy}
}

// ScheduleFlags returns the names of the flags that set a job's schedule.
func ScheduleFlags() []string {
	return []string{"schedule", "every", "cron", "at", "after-completion"}
}

// flagOf returns the flag on the command line that sets a field, or "".
func flagOf(c *cli.Context, field string) string {
	if name, ok := strings.CutPrefix(field, "params."); ok && c.Value("param") != nil { // nil if the command has no such flag
		return "--param " + name // also if the user has omitted the flag
	}
	names := []string{jobfield.FlagName(field)}
	switch top, _, _ := strings.Cut(field, "."); {
	case field == "schedule":
		names = ScheduleFlags()
	case top == "labels":
		names = []string{jobfield.FlagName(top)}
	}
	for _, name := range names {
		if c.IsSet(name) {
			return "--" + name
		}
	}
	return ""
}
