package strictjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
)

// Members returns the members of a JSON object, or nil for any other value.
func Members(value json.RawMessage) (members map[string]json.RawMessage) {
	if value == nil || json.Unmarshal(value, &members) != nil {
		return nil
	}
	return members
}

// UnknownTaskFields returns the paths of the members that a task does not have. [Decode] misses them,
// because a task has its own UnmarshalJSON method.
func UnknownTaskFields(members map[string]json.RawMessage) []string {
	return unknownFields(members, reflect.TypeFor[core.Task](), "")
}

func unknownFields(members map[string]json.RawMessage, t reflect.Type, prefix string) (paths []string) {
	fields := jsontag.Fields(t)
	for _, field := range fields {
		if field.Type == reflect.TypeFor[core.Retry]() {
			paths = append(paths, unknownFields(Members(members[field.Name]), field.Type, prefix+field.Name+".")...)
		}
	}
	var unknown []string
	for name := range members {
		if !slices.ContainsFunc(fields, func(field jsontag.Field) bool { return field.Name == name }) {
			unknown = append(unknown, prefix+name)
		}
	}
	slices.Sort(unknown)
	return append(paths, unknown...)
}

// TaskWarning returns a warning if the task that was decoded from data has an explicit retry.max of 0,
// whose author probably wants no retries. Otherwise it returns "".
func TaskWarning(data []byte, task *core.Task) string {
	if task.Retry.Max != 0 || task.AtMostOnce || !bytes.Contains(data, []byte(`"max"`)) {
		return ""
	}
	var written struct {
		Retry struct {
			Max *float64 `json:"max"`
		} `json:"retry"`
	}
	if json.Unmarshal(data, &written) != nil || written.Retry.Max == nil {
		return ""
	}
	return fmt.Sprintf("retry.max is 0, which selects the default of %d retries; use %d for no retries, or omit the field",
		core.DefaultTaskRetries, core.NoTaskRetries)
}
