package strictjson

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
)

// UnknownTaskFields returns the paths of the members of an object that a task does not have. [Decode]
// misses them, because a task has its own UnmarshalJSON method.
func UnknownTaskFields(data []byte) []string {
	return unknownFields(data, reflect.TypeFor[core.Task](), "")
}

func unknownFields(data []byte, t reflect.Type, prefix string) (paths []string) {
	var members map[string]json.RawMessage
	if json.Unmarshal(data, &members) != nil {
		return nil // Decode reports a value that is not an object
	}
	for _, field := range jsontag.Fields(t) {
		if field.Type == reflect.TypeFor[core.Retry]() {
			paths = append(paths, unknownFields(members[field.Name], field.Type, prefix+field.Name+".")...)
		}
		delete(members, field.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		paths = append(paths, prefix+name)
	}
	return paths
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
