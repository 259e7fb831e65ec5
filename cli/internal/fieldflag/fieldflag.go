// Package fieldflag derives the flags that define a job or a task from the table of fields.
package fieldflag

import (
	"encoding"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// A Set holds the fields of T, a job or a task, that a command offers as flags.
type Set[T any] []jobfield.Field

// Job returns the fields of a job, except for the ID, which is an argument.
func Job() Set[core.Job] { return Set[core.Job](jobfield.All(jobfield.Jobs)).Without("id") }

// Task returns the fields of a task, except for the handler, which is an argument.
func Task() Set[core.Task] { return Set[core.Task](jobfield.All(jobfield.Tasks)).Without("handler") }

// Without returns the set without the named fields.
func (s Set[T]) Without(names ...string) Set[T] {
	return slices.DeleteFunc(slices.Clone(s), func(f jobfield.Field) bool { return slices.Contains(names, f.Name) })
}

// Flags returns one flag for each field.
func (s Set[T]) Flags() []cli.Flag {
	var definition T
	flags := make([]cli.Flag, len(s))
	for i, f := range s {
		flags[i] = flagFor(f.In(&definition), jobfield.FlagName(f.Name), f.Usage())
	}
	return flags
}

func flagFor(field any, name, usage string) cli.Flag {
	switch field.(type) {
	case *bool:
		return &cli.BoolFlag{Name: name, Usage: usage}
	case *int:
		return &cli.IntFlag{Name: name, Usage: usage}
	case *uint64:
		return &cli.Uint64Flag{Name: name, Usage: usage}
	case *float64:
		return &cli.Float64Flag{Name: name, Usage: usage}
	case *time.Duration:
		return &cli.DurationFlag{Name: name, Usage: usage}
	case *[]string, *map[string]string:
		return &cli.StringSliceFlag{Name: name, Usage: usage + ". The flag may be repeated"}
	case *core.Schedule:
		return &cli.StringSliceFlag{Name: name, Usage: usage}
	}
	return &cli.StringFlag{Name: name, Usage: usage}
}

// Apply sets the fields whose flags were given, and uses parseTime for the times.
func (s Set[T]) Apply(c *cli.Context, definition *T, parseTime func(flag string) (time.Time, error)) error {
	var errs []error
	for _, f := range s {
		if flag := jobfield.FlagName(f.Name); c.IsSet(flag) {
			errs = append(errs, set(c, flag, f.In(definition), parseTime))
		}
	}
	return errors.Join(errs...)
}

// ApplyZeros keeps a flag of 0 from selecting the default. See [jobfield.Field.ApplyZero].
func (s Set[T]) ApplyZeros(c *cli.Context, definition *T) error {
	var errs []error
	for _, f := range s {
		flag := jobfield.FlagName(f.Name)
		if !c.IsSet(flag) {
			continue
		}
		if remedy := f.ApplyZero(definition); remedy != "" {
			errs = append(errs, cmdutil.Usagef("--%s: %s; %s", flag, jobfield.ZeroProblem, strings.ReplaceAll(remedy, "the field", "the flag")))
		}
	}
	return errors.Join(errs...)
}

func set(c *cli.Context, flag string, field any, parseTime func(string) (time.Time, error)) (err error) {
	switch field := field.(type) {
	case *string:
		*field = c.String(flag)
	case *bool:
		*field = c.Bool(flag)
	case *int:
		*field = c.Int(flag)
	case *uint64:
		*field = c.Uint64(flag)
	case *float64:
		*field = c.Float64(flag)
	case *time.Duration:
		*field = c.Duration(flag)
	case *[]string:
		*field = List(c, flag)
	case *time.Time:
		*field, err = parseTime(flag)
	case encoding.TextUnmarshaler:
		err = cmdutil.SetText(c, flag, field)
	default:
		panic(fmt.Sprintf("--%s: the command must parse a %T itself", flag, field))
	}
	return err
}

// List returns the values of a repeatable flag. It drops empty values, so that "" clears a list.
func List(c *cli.Context, flag string) []string {
	return slices.DeleteFunc(slices.Clone(c.StringSlice(flag)), func(value string) bool { return value == "" })
}
