// Package handlers implements the built-in handlers of the belfry command, which let jobs do work
// without any Go code:
//
//   - exec runs a program.
//   - http sends an HTTP request.
//   - log writes a line to the pod's log.
//   - record appends to the execution log that package evidence analyzes.
//
// An invalid payload fails the run immediately, without retries. The error names the invalid field.
// As an exception, a task is retried if its payload has an unknown field or a value of the wrong
// type, because a pod with a newer version may accept it.
//
// # Secrets
//
// A secret from a file loses its trailing newline. A secret in a URL is not escaped, because it can be a
// whole URL or a whole query. The run fails without a request if a secret would change the URL's structure,
// as a "/" in a password does.
//
// These values are masked, also in their JSON, URL, HTML, base64 and hexadecimal encodings, and also if
// escape sequences split them:
//
//   - the job's secrets
//   - each line of a secret, and each variable that matches [Secrets.Allow], if it has at least 4 bytes
//   - each variable in [Secrets.Credentials], and the login in a proxy variable, if it has at least 8 bytes
//   - the password and query of a secret URL, and for HTTP also its host and path
//
// Other transformations, and an encoding that is split across lines, are not masked. If cursor movement
// assembles a secret, only the downloaded log has its separate pieces.
//
// # HTTP requests
//
// The http handler follows up to 10 redirects of a GET or HEAD without a body, shortens a Retry-After delay to
// 24 hours, and copies the first 64 KiB of the response body to the output.
//
// After a redirect, another origin receives only the job's headers Accept, Accept-Encoding, Accept-Language,
// Content-Type and User-Agent, and only if they contain no secret. An upgrade to HTTPS on the default ports
// counts as the same origin. No Referer is added.
//
// # Parameters
//
// A value arrives unchanged, and a reference to a secret in it is never replaced. In a JSON body, integers
// and booleans have no quotes, and an empty integer is null.
//
// [Check] rejects the following uses of a parameter:
//
//   - A reference that is only a part of an argument, or is in a field that does not accept references.
//   - A reference in place of the program, and text in place of an interpreter's script or the host of ssh.
//   - A reference to an unrestricted parameter, or its variable, anywhere after the name of a known shell,
//     interpreter or ssh.
//
// A pod applies the same rules to each run, but judges the run's actual values, and trusts defaults and
// choices.
package handlers

import (
	"encoding"
	"encoding/json/jsontext"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
	"github.com/belfry-io/belfry/internal/strictjson"
)

// These are the names by which jobs refer to the built-in handlers.
const (
	NameExec   = "exec"
	NameHTTP   = "http"
	NameLog    = "log"
	NameRecord = "record"
)

// decode decodes a run's payload into v. It rejects unknown fields, so that a misspelled setting is
// not silently ignored. It accepts duplicate keys and invalid UTF-8, because older releases have stored
// such payloads. [Check] rejects them in new payloads.
func decode(run core.Run, v any) error {
	return decodeWith(run, v, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

func decodeWith(run core.Run, v any, options ...jsontext.Options) error {
	data := run.Payload.Bytes()
	if len(data) == 0 {
		return nil
	}
	e, invalid := errors.AsType[*strictjson.Error](strictjson.Decode(data, v, options...))
	switch {
	case !invalid:
		return nil
	case e.Unknown:
		return versionError(&run, e.Field, "the name is not a field of this handler", "use "+strings.Join(fields(v), ", "))
	case e.Want != nil:
		return versionError(&run, e.Field, "the value is a JSON "+e.Got, "write "+describeType(e.Want))
	}
	return payloadError(e.Field, e.Problem, e.Remedy)
}

// describeType describes the Go type t in JSON terms, for use in an error message.
func describeType(t reflect.Type) string {
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return `a string, such as "INFO"`
	}
	switch t.Kind() { //nolint:exhaustive // payloads use no other kinds
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Int {
			return "a list of numbers, such as [200, 204]"
		}
		return `a list, such as ["ls", "-l"]`
	case reflect.Map, reflect.Struct:
		return `an object, such as {"key": "value"}`
	case reflect.Bool:
		return "true or false"
	case reflect.String:
		return `a string in quotes: "..."`
	}
	return "a number"
}

// fields returns the sorted JSON field names of the struct that v points to.
func fields(v any) []string {
	var names []string
	for _, field := range jsontag.Fields(reflect.TypeOf(v).Elem()) {
		names = append(names, field.Name)
	}
	slices.Sort(names)
	return names
}

// nominal returns the run's nominal time in RFC 3339 format. For a scheduled run, this is the fire
// time. For a backfill, it is the past fire time being replayed, which tells the handler which data
// to process.
func nominal(run *core.Run) string {
	t := run.Nominal
	if t.IsZero() {
		t = run.Fire
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// payloadError returns a permanent error for an invalid payload field. The run is not retried.
func payloadError(field, problem, remedy string) error {
	return core.Permanent(fieldError(field, problem, remedy))
}

// versionError is like payloadError for a field that another version of belfry may accept. A task
// has no later fire time, so it is retried.
func versionError(run *core.Run, field, problem, remedy string) error {
	if job := (core.Job{ID: run.Job}); job.IsTask() {
		return fieldError(field, problem, remedy)
	}
	return payloadError(field, problem, remedy)
}

func fieldError(field, problem, remedy string) error {
	name := "payload"
	if field != "" {
		name += "." + field
	}
	return &core.FieldError{Field: name, Problem: problem, Remedy: remedy}
}
