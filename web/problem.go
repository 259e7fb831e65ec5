package web

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"

	"github.com/belfry-io/belfry/archive"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/daysoff"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/jobfile"
)

var (
	errReadOnly = errors.New("read-only access does not allow changes")
	errOrigin   = errors.New("a cross-origin request cannot be used to sign in or to change jobs")
	errHost     = errors.New("the host name in the Host header is not allowed")
	errChanged  = errors.New("the resource has been modified since you read it")
	errBusy     = errors.New("too many event streams are open")
)

// A methodError reports an HTTP method that a path does not support.
type methodError struct{ method, allowed string }

func (e *methodError) Error() string {
	return e.method + " is not allowed for this path; allowed methods: " + e.allowed
}

// A pathError reports an unknown API path.
type pathError struct{ path string }

func (e *pathError) Error() string {
	return e.path + " does not exist; see api/v1/openapi.json for the available paths"
}

// An unfinishedError reports a change that needs more time than a request has.
type unfinishedError struct{ detail, remedy string }

func (e *unfinishedError) Error() string { return e.detail }

// A problem is an RFC 9457 error response, extended with a list of field errors.
type problem struct {
	Type   string         `json:"type"`
	Title  string         `json:"title"`
	Status int            `json:"status"`
	Detail string         `json:"detail"`
	Remedy string         `json:"remedy,omitempty"`
	Errors []fieldProblem `json:"errors,omitempty"`

	Elsewhere *archive.ElsewhereError `json:"elsewhere,omitempty"` // the machines that may have the requested log
}

// A fieldProblem is a validation error in one field. The field is named as in job files.
type fieldProblem struct {
	Field   string `json:"field"`
	Problem string `json:"problem"`
	Remedy  string `json:"remedy,omitempty"`
}

type problemKind struct {
	err    error
	status int
	name   string
	title  string
	remedy string
}

// problemKinds maps errors to the problem types that clients can distinguish. The first match
// applies.
func problemKinds() []problemKind {
	return []problemKind{
		{errHost, http.StatusMisdirectedRequest, "other-host", "Host name not allowed", "use localhost, or add the name to --http-hosts (in Go: web.Options.Hosts)"},
		{errOrigin, http.StatusForbidden, "other-origin", "Cross-origin request rejected", "use the dashboard's own pages; a reverse proxy must forward Host with its port (nginx: proxy_set_header Host $http_host)"},
		{errReadOnly, http.StatusForbidden, "read-only", "Read-only access", "ask an administrator for read-write access"},
		{core.ErrForbidden, http.StatusForbidden, "forbidden", "Access denied", ""},
		{errBusy, http.StatusServiceUnavailable, "busy", "Too many open streams", "close some dashboard tabs, or connect to another pod"},
		{errChanged, http.StatusPreconditionFailed, "changed", "The resource has changed", "read it again, then repeat your change"},
		{core.ErrExists, http.StatusPreconditionFailed, "exists", "The resource already exists", "choose another name, or change the existing job, calendar or hold"},
		{core.ErrNotFound, http.StatusNotFound, "not-found", "Not found", ""},
		{core.ErrInvalid, http.StatusUnprocessableEntity, "invalid", "Invalid request", ""},
		{core.ErrUncertain, http.StatusServiceUnavailable, "uncertain", "The result of the operation is unknown", "check whether the change was applied before you retry"},
		{core.ErrMigrated, http.StatusConflict, "migrated", "The jobs have moved to another backend", "send the request to a pod of the new backend"},
		{core.ErrMigrating, http.StatusServiceUnavailable, "migrating", "A migration or restore is in progress", "try again"},
		{core.ErrFull, http.StatusInsufficientStorage, "full", "The store is full", "increase the store's capacity, or delete jobs"},
		{core.ErrRefused, http.StatusServiceUnavailable, "refused", "The store rejected the operation", ""},
		{core.ErrEpoch, http.StatusServiceUnavailable, "epoch", "The store was emptied or rolled back", "run belfry adopt to resume all pods with the current data"},
		{context.DeadlineExceeded, http.StatusServiceUnavailable, "no-answer", "The store is not responding", "try again"},
		{context.Canceled, http.StatusServiceUnavailable, "no-answer", "The server is shutting down", "try again"},
	}
}

// maxFieldProblemBytes is the amount of text after which a response lists no more field errors.
const maxFieldProblemBytes = 32 << 10

// problemOf returns the response for an error. Its size is bounded, however much of the request
// the error quotes.
func problemOf(err error) *problem {
	p := fullProblem(err)
	abridge := func(texts ...*string) (size int) {
		for _, text := range texts {
			*text = explain.Abridge(*text, explain.MaxMessage)
			size += len(*text)
		}
		return size
	}
	abridge(&p.Detail, &p.Remedy)
	listed := 0
	for size := 0; listed < len(p.Errors) && size < maxFieldProblemBytes; listed++ {
		e := &p.Errors[listed]
		size += abridge(&e.Field, &e.Problem, &e.Remedy)
	}
	p.Errors = p.Errors[:listed]
	return p
}

func fullProblem(err error) *problem {
	p := &problem{Type: "urn:belfry:problem:failed", Title: "The operation failed", Status: http.StatusInternalServerError, Detail: err.Error()}
	set := func(name, title string, status int) {
		p.Type, p.Title, p.Status = "urn:belfry:problem:"+name, title, status
	}
	if _, ok := errors.AsType[*methodError](err); ok {
		set("method", "Method not allowed", http.StatusMethodNotAllowed)
		return p
	}
	if _, ok := errors.AsType[*pathError](err); ok {
		set("not-found", "Path not found", http.StatusNotFound)
		return p
	}
	if e, ok := errors.AsType[*credentialsError](err); ok {
		set("no-token", "Authentication required", http.StatusUnauthorized)
		p.Remedy = e.remedy
		return p
	}
	if e, ok := errors.AsType[*unfinishedError](err); ok {
		set("unfinished", "The change did not finish in time", http.StatusServiceUnavailable)
		p.Remedy = e.remedy
		return p
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		set("too-long", "The request body is too large", http.StatusRequestEntityTooLarge)
		p.Remedy = "send at most 2 MiB"
		return p
	}
	if _, ok := errors.AsType[net.Error](err); ok { // the store is the only service that the handler contacts
		set("no-answer", "The store is not responding", http.StatusServiceUnavailable)
		p.Remedy = "try again"
	}
	for _, k := range problemKinds() {
		if errors.Is(err, k.err) {
			set(k.name, k.title, k.status)
			p.Remedy = k.remedy
			break
		}
	}
	p.Elsewhere, _ = errors.AsType[*archive.ElsewhereError](err)
	if p.Errors = fieldProblems(err, nil); len(p.Errors) > 0 {
		first := &p.Errors[0]
		p.Detail, p.Remedy = strings.TrimPrefix(first.Field+": "+first.Problem, ": "), first.Remedy
	}
	return p
}

// fieldProblems appends all field errors in err's tree to list.
func fieldProblems(err error, list []fieldProblem) []fieldProblem {
	switch e := err.(type) { //nolint:errorlint // this function walks the error tree itself
	case *core.FieldError:
		return append(list, fieldProblem{e.Field, e.Problem, e.Remedy})
	case *jobfile.Error:
		if p := e.Parts; p != nil {
			return append(list, fieldProblem{p.Field, p.Problem, p.Remedy})
		}
		return append(list, fieldProblem{Problem: e.Problem})
	case *daysoff.Error:
		return append(list, fileProblem(e))
	case interface{ Unwrap() []error }:
		for _, x := range e.Unwrap() {
			list = fieldProblems(x, list)
		}
	case interface{ Unwrap() error }:
		return fieldProblems(e.Unwrap(), list)
	}
	return list
}

func writeError(w http.ResponseWriter, err error) {
	p := problemOf(err)
	w.Header().Set("Content-Type", "application/problem+json")
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "5")
	}
	write(w, p.Status, p)
}
