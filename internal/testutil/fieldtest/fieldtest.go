// Package fieldtest builds definitions from the examples in the table of fields, so that a test covers
// a new field without a change.
package fieldtest

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// Decode returns a job or a task in which each of the fields has its example value.
func Decode[T any](t testing.TB, fields ...jobfield.Field) (definition T) {
	t.Helper()
	members := map[string]any{}
	nested := map[string]map[string]any{}
	for _, f := range fields {
		outer, inner, isNested := strings.Cut(f.Name, ".")
		if !isNested {
			members[outer] = json.RawMessage(f.Example)
			continue
		}
		if nested[outer] == nil {
			nested[outer] = map[string]any{}
			members[outer] = nested[outer]
		}
		nested[outer][inner] = json.RawMessage(f.Example)
	}
	data, err := json.Marshal(members)
	if err == nil {
		err = json.Unmarshal(data, &definition)
	}
	if err != nil {
		t.Fatalf("the examples do not decode as a %T: %v (a duration needs a line in each JSON conversion of the type)", definition, err)
	}
	return definition
}

// Compatible returns the fields of a job whose examples are valid together.
func Compatible() []jobfield.Field {
	return slices.DeleteFunc(jobfield.All(jobfield.Jobs), func(f jobfield.Field) bool {
		return slices.Contains([]string{"every_pod", "requires", "requires_within"}, f.Name)
	})
}
