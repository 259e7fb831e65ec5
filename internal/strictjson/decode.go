// Package strictjson decodes the JSON that users write, in request bodies and in files of tasks. It
// rejects unknown fields, and its errors name the faulty field in JSON terms.
package strictjson

import (
	"bytes"
	"encoding/json"
	"reflect"
)

// Decode decodes a well-formed JSON object into v. It returns a [core.FieldError] for the first value
// that does not fit.
func Decode(data []byte, v any) error {
	if err := decodeStrictly(data, v); err != nil {
		return decodeError(data, reflect.TypeOf(v).Elem(), err)
	}
	return nil
}

func decodeStrictly(data []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	return d.Decode(v) //nolint:wrapcheck // decodeError describes the error
}
