package web

import (
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// checkTimes validates the members of a JSON object that are timestamps in the struct that v points
// to. Package json does not report which field has an invalid timestamp.
func checkTimes(data []byte, v any) error {
	var all map[string]json.RawMessage
	_ = json.Unmarshal(data, &all) // decode reports a value that is not an object
	for _, field := range jsonFields(reflect.TypeOf(v).Elem()) {
		if field.goType != reflect.TypeFor[time.Time]() {
			continue
		}
		for name, value := range all {
			if strings.EqualFold(name, field.name) && json.Unmarshal(value, new(time.Time)) != nil { // package json also ignores case
				return invalidTimestamp(field.name, string(value))
			}
		}
	}
	return nil
}

func invalidTimestamp(field, quoted string) error {
	return &core.FieldError{Field: field, Problem: quoted + " is not a valid timestamp", Remedy: "use RFC 3339 format, such as 2026-01-02T03:04:05Z"}
}
