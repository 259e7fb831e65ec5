package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// sentinels returns the errors that callers test for, by their names in a response.
func sentinels() map[string]error {
	return map[string]error{
		"not-found": core.ErrNotFound, "exists": core.ErrExists, "invalid": core.ErrInvalid, "conflict": core.ErrConflict,
		"uncertain": core.ErrUncertain, "epoch": core.ErrEpoch, "format": core.ErrFormat, "refused": core.ErrRefused,
		"full": core.ErrFull, "forbidden": core.ErrForbidden, "migrated": core.ErrMigrated, "migrating": core.ErrMigrating,
		"timeout": context.DeadlineExceeded, "unreachable": io.EOF, "no-archive": archive.ErrNoArchive, "no-log": archive.ErrNoLog,
		"no-run": explain.ErrNoRun, "elsewhere": archive.ErrElsewhere,
	}
}

// An errorTree is the encodable form of an error and the errors that it wraps.
type errorTree struct {
	Text   string
	Is     []string // names of the sentinels that the error matches
	Field  *core.FieldError
	Wraps  []errorTree
	Joined bool // the error wraps a list
}

func describe(err error) *errorTree {
	if err == nil {
		return nil
	}
	t := &errorTree{Text: abridge(err.Error())}
	for name, sentinel := range sentinels() {
		if errors.Is(err, sentinel) {
			t.Is = append(t.Is, name)
		}
	}
	var wrapped []error
	switch e := err.(type) { //nolint:errorlint // this function walks the error tree itself
	case *core.FieldError:
		t.Field = &core.FieldError{Field: abridge(e.Field), Problem: abridge(e.Problem), Remedy: abridge(e.Remedy)}
	case *net.OpError: // the server cannot reach its store
		t.Is = append(t.Is, "unreachable")
	case interface{ Unwrap() []error }:
		wrapped, t.Joined = e.Unwrap(), true
	case interface{ Unwrap() error }:
		wrapped = []error{e.Unwrap()}
	}
	for _, e := range wrapped {
		if e != nil {
			t.Wraps = append(t.Wraps, *describe(e))
		}
	}
	return t
}

// abridge bounds the text of an error. Joined errors have one line each, so it shortens each line
// before it shortens the whole text.
func abridge(text string) string {
	const maxText = 64 * explain.MaxMessage
	var short strings.Builder
	for line := range strings.Lines(text) {
		short.WriteString(explain.Abridge(line, explain.MaxMessage))
	}
	return explain.Abridge(short.String(), maxText)
}

// build returns an error with the same text and structure as the described one.
func (t *errorTree) build() error {
	if t.Field != nil {
		return t.Field
	}
	e, known := serverError{text: t.Text}, sentinels()
	for _, name := range t.Is {
		if sentinel := known[name]; sentinel != nil && sentinel.Error() == t.Text {
			return sentinel
		}
		e.is = append(e.is, known[name])
	}
	for i := range t.Wraps {
		e.wraps = append(e.wraps, t.Wraps[i].build())
	}
	if t.Joined {
		return &joinedError{e}
	}
	return &e
}

// A serverError is an error that a server has returned.
type serverError struct {
	text      string
	is, wraps []error
}

func (e *serverError) Error() string { return e.text }

func (e *serverError) Is(target error) bool { return slices.Contains(e.is, target) }

func (e *serverError) Unwrap() error {
	if len(e.wraps) == 0 {
		return nil
	}
	return e.wraps[0]
}

type joinedError struct{ serverError }

func (e *joinedError) Unwrap() []error { return e.wraps }
