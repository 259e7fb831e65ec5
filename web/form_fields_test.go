package web

import (
	"encoding"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

func TestFieldsAreDescribedInOpenAPI(t *testing.T) {
	t.Parallel()
	for owner, typ := range map[jobfield.Owner]reflect.Type{jobfield.Jobs: reflect.TypeFor[core.Job](), jobfield.Tasks: reflect.TypeFor[core.Task]()} {
		properties := schemas{}.fields(typ, true)["properties"].(object)
		for _, f := range jobfield.All(owner) {
			name, _, _ := strings.Cut(f.Name, ".")
			if got, _ := properties[name].(object)["description"].(string); !strings.Contains(got, f.Description()) {
				t.Errorf("%v describes %s as %q", typ, f.Name, got)
			}
		}
	}
}

func TestFieldsListAllChoices(t *testing.T) {
	t.Parallel()
	for _, f := range jobfield.All(jobfield.Jobs) {
		var got, want []string
		for _, c := range f.Choices {
			got = append(got, c.Value)
		}
		for policy := reflect.ValueOf(f.In(new(core.Job))).Elem(); policy.Kind() == reflect.Uint8; policy.SetUint(policy.Uint() + 1) {
			text, err := policy.Interface().(encoding.TextMarshaler).MarshalText()
			if err != nil {
				break
			}
			want = append(want, string(text))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s has the choices %q, want %q", f.Name, got, want)
		}
	}
}
