package strictjson

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A fault is a value in a request body that cannot be decoded.
//
// Package json describes such a value by Go names, and a type with its own UnmarshalJSON method
// loses the path altogether. The value is therefore found by decoding each part of the body alone.
type fault struct {
	body  reflect.Type
	path  []string // JSON names and array indexes
	value json.RawMessage
	err   error

	before, after string // the text that turns a value at path into a whole body
}

// decodeError returns the field error for data, whose decoding into a value of type body has failed
// with err.
func decodeError(data []byte, body reflect.Type, err error) error {
	f := &fault{body: body, value: data, err: err}
	for part := f.faultyPart(); part != nil; part = f.faultyPart() {
		f = part
	}
	return f.describe()
}

// try decodes a body that has only the given value, at the fault's path.
func (f *fault) try(value string) error {
	return decodeStrictly([]byte(f.before+value+f.after), reflect.New(f.body).Interface())
}

// faultyPart returns the first member or element of the fault's value that causes an error on its
// own. It returns nil if the value is wrong as a whole.
func (f *fault) faultyPart() *fault {
	opening := string(f.value[:1])
	closing, isContainer := map[string]string{"{": "}", "[": "]"}[opening]
	if !isContainer || f.try(opening+closing) != nil {
		return nil
	}

	d := json.NewDecoder(bytes.NewReader(f.value))
	_, _ = d.Token() // the body is valid JSON, so reading it cannot fail
	for i := 0; d.More(); i++ {
		part := &fault{body: f.body, before: f.before + opening, after: closing + f.after}
		name := strconv.Itoa(i)
		if opening == "{" {
			key, _ := d.Token()
			name, _ = key.(string)
			quoted, _ := json.Marshal(name) //nolint:errchkjson // a string always encodes
			part.before += string(quoted) + ":"
		}
		if d.Decode(&part.value) != nil {
			return nil
		}
		if part.err = part.try(string(part.value)); part.err != nil {
			part.path = append(part.path, f.path...)
			part.path = append(part.path, name)
			return part
		}
	}
	return nil
}

// describe returns the fault as a field error that uses only JSON terms.
func (f *fault) describe() error {
	field, goType := jsonPath(f.body, f.path)
	if goType == reflect.TypeFor[time.Time]() {
		return InvalidTimestamp(field, string(f.value))
	}
	if wrong, ok := errors.AsType[*core.FieldError](f.err); ok {
		return &core.FieldError{Field: field, Problem: wrong.Problem, Remedy: wrong.Remedy}
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](f.err); ok {
		return wrongType(field, wrong, goType)
	}
	if strings.Contains(f.err.Error(), "unknown field ") {
		return UnknownField(field)
	}
	return &core.FieldError{Field: field, Problem: strings.TrimPrefix(f.err.Error(), "json: "), Remedy: "see api/v1/openapi.json for the format"}
}

// wrongType describes a value of the wrong JSON type for a field of type goType, which may be nil.
func wrongType(field string, wrong *json.UnmarshalTypeError, goType reflect.Type) error {
	want := jsonTypeOf(wrong.Type)
	if number, ok := strings.CutPrefix(wrong.Value, "number "); ok {
		return &core.FieldError{Field: field, Problem: number + " is not an integer, or is out of range", Remedy: "use a whole number in the range of the field"}
	}
	got := wrong.Value
	if got == "bool" {
		got = "boolean"
	}
	if goType == reflect.TypeFor[time.Duration]() {
		want += `, such as "30s" or "1h30m"`
	}
	return &core.FieldError{Field: field, Problem: "this field does not accept a JSON " + got, Remedy: "use a value of type " + want}
}

// jsonTypeOf names the JSON type that a client must send for a Go type.
func jsonTypeOf(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.Pointer:
		return jsonTypeOf(t.Elem())
	case t.Kind() == reflect.String, reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "string"
	case t.Kind() == reflect.Bool:
		return "boolean"
	case zero.CanInt(), zero.CanUint():
		return "integer"
	case zero.CanFloat():
		return "number"
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		return "array"
	}
	return "object"
}

// UnknownField returns the error for a member that the type does not have.
func UnknownField(name string) error {
	return &core.FieldError{Field: name, Problem: "this is not a known field", Remedy: "remove it"}
}

// InvalidTimestamp returns the error for a value that is not in RFC 3339 format.
func InvalidTimestamp(field, quoted string) error {
	return &core.FieldError{Field: field, Problem: quoted + " is not a valid timestamp", Remedy: "use RFC 3339 format, such as 2026-01-02T03:04:05Z"}
}
