package jsontag

import (
	"reflect"
	"testing"
)

func TestFields(t *testing.T) {
	t.Parallel()
	type embedded struct {
		Inner bool `json:"inner,omitzero"`
	}
	type outer struct {
		embedded

		Plain    int    `json:"plain"`
		Optional string `json:"optional,omitempty"`
		Skipped  int    `json:"-"`
		Unnamed  int    `json:",omitempty"`
		Untagged int
	}
	want := []Field{
		{Name: "inner", Type: reflect.TypeFor[bool](), Index: []int{0, 0}, Optional: true},
		{Name: "plain", Type: reflect.TypeFor[int](), Index: []int{1}},
		{Name: "optional", Type: reflect.TypeFor[string](), Index: []int{2}, Optional: true},
	}
	first, second := Fields(reflect.TypeFor[outer]()), Fields(reflect.TypeFor[outer]())
	if !reflect.DeepEqual(first, want) {
		t.Fatalf("got %+v, want %+v", first, want)
	}
	if &first[0] != &second[0] {
		t.Error("the second call has read the tags again")
	}
}
