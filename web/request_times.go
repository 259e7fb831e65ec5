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
	for _, f := range reflect.VisibleFields(reflect.TypeOf(v).Elem()) {
		if f.Type != reflect.TypeFor[time.Time]() {
			continue
		}
		field, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		for name, value := range all {
			if !strings.EqualFold(name, field) { // package json also ignores case
				continue
			}
			if err := checkTime(field, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkTime validates one timestamp. It rejects the zero time as an end time, because the scheduler
// would treat that past time as "never".
func checkTime(field string, value json.RawMessage) error {
	var t *time.Time
	switch err := json.Unmarshal(value, &t); {
	case err != nil:
		return invalidTimestamp(field, string(value))
	case t != nil && t.IsZero() && (field == "until" || field == "expires"):
		return &core.FieldError{Field: field, Problem: string(value) + " is in the past", Remedy: "use a future time, or omit the field"}
	}
	return nil
}

func invalidTimestamp(field, quoted string) error {
	return &core.FieldError{Field: field, Problem: quoted + " is not a valid timestamp", Remedy: "use RFC 3339 format, such as 2026-01-02T03:04:05Z"}
}
