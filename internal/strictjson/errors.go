package strictjson

import (
	"cmp"
	"encoding"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// An Error is a mistake in a JSON text. It wraps a [core.FieldError].
type Error struct {
	Field   string // the path of the value, such as "days[0].name"; empty for the whole text
	Problem string
	Remedy  string

	Unknown bool // the name is not a field

	// If the value has the wrong type, Got is its JSON type, and Want is the type of the field.
	Got  string
	Want reflect.Type
}

func (e *Error) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error as a [*core.FieldError].
func (e *Error) Unwrap() error {
	return &core.FieldError{Field: cmp.Or(e.Field, "JSON"), Problem: e.Problem, Remedy: e.Remedy}
}

func describe(err error) *Error {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return describeSyntax(syntax)
	}
	if value, ok := errors.AsType[*json.SemanticError](err); ok {
		return describeValue(value)
	}
	return &Error{Problem: err.Error(), Remedy: "correct the value"}
}

func describeSyntax(err *jsontext.SyntacticError) *Error {
	e := &Error{Field: fieldPath(err.JSONPointer), Problem: err.Err.Error(), Remedy: "write one valid JSON value in UTF-8"}
	if errors.Is(err, jsontext.ErrDuplicateName) {
		e.Problem = "the key appears twice"
		e.Remedy = "remove one of the values"
	}
	return e
}

func describeValue(err *json.SemanticError) *Error {
	e := &Error{Field: fieldPath(err.JSONPointer)}
	own, hasOwn := errors.AsType[*core.FieldError](err.Err)
	switch {
	case errors.Is(err, json.ErrUnknownName):
		e.Unknown = true
		e.Problem = "this is not a known field"
		e.Remedy = "remove it"
	case hasOwn:
		e.Problem = own.Problem
		e.Remedy = own.Remedy
	case err.GoType == reflect.TypeFor[time.Time]():
		e.Problem = "the value is not a valid timestamp"
		e.Remedy = TimestampRemedy
	case kindName(err.JSONKind) == "number" && typeName(err.GoType) == "integer":
		e.Problem = string(err.JSONValue) + " is not an integer, or is out of range"
		e.Remedy = "use a whole number in the range of the field"
	case kindName(err.JSONKind) == typeName(err.GoType) && err.Err != nil:
		e.Problem = err.Err.Error()
		e.Remedy = "correct the value"
	default:
		e.Got = kindName(err.JSONKind)
		e.Want = err.GoType
		e.Problem = "this field does not accept a JSON " + e.Got
		e.Remedy = "use a value of type " + typeName(e.Want)
		if isText(e.Want) && e.Want.Kind() == reflect.Int64 {
			e.Remedy += `, such as "30s" or "1h30m"`
		}
	}
	return e
}

// TimestampRemedy is the remedy for an invalid timestamp.
const TimestampRemedy = "use RFC 3339 format, such as 2026-01-02T03:04:05Z"

// fieldPath converts a pointer such as "/days/0/name" to "days[0].name".
func fieldPath(pointer jsontext.Pointer) string {
	var path strings.Builder
	for token := range pointer.Tokens() {
		if _, err := strconv.Atoi(token); err == nil {
			path.WriteString("[" + token + "]")
		} else {
			path.WriteString("." + token)
		}
	}
	return strings.TrimPrefix(path.String(), ".")
}

// kindName names the JSON type of a value.
func kindName(kind jsontext.Kind) string {
	switch kind { //nolint:exhaustive // the other kinds do not begin a value
	case jsontext.KindTrue, jsontext.KindFalse:
		return "boolean"
	case jsontext.KindBeginObject:
		return "object"
	case jsontext.KindBeginArray:
		return "array"
	}
	return kind.String()
}

// typeName names the JSON type that a client must send for a Go type.
func typeName(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.String, isText(t):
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

func isText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}
