package compat_test

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
)

// loadFields can appear in a response merely because the machine was slow. The comparison of the
// OpenAPI descriptions checks that they still exist.
var loadFields = []string{"idle", "late_ms", "skew_ms"}

// lacks returns the incompatibilities between two JSON values: fields of before that are missing
// from after or have a different type. If same is true, the values must also be equal, except in
// the fields named in changing. A field that [breaks] lists may be missing.
func lacks(path string, before, after any, same bool, changing ...string) []string {
	switch b := before.(type) {
	case map[string]any:
		a, ok := after.(map[string]any)
		if !ok {
			return []string{fmt.Sprintf("%s is %T", path, after)}
		}
		if !same && isSparseList(b) {
			return lacks(path, slices.Collect(maps.Values(b)), slices.Collect(maps.Values(a)), false)
		}
		var all []string
		for _, name := range slices.Sorted(maps.Keys(b)) {
			v, ok := a[name]
			switch {
			case !ok && (slices.Contains(loadFields, name) || isDeliberate(path+"."+name)):
			case !ok && name == "finished" && a["ending"] == true: // the field's name while the last run is unfinished
			case !ok:
				all = append(all, path+"."+name+" is gone")
			case slices.Contains(changing, name):
				all = append(all, lacks(path+"."+name, b[name], v, false)...)
			default:
				all = append(all, lacks(path+"."+name, b[name], v, same, changing...)...)
			}
		}
		return all
	case []any:
		a, ok := after.([]any)
		if !ok {
			return []string{fmt.Sprintf("%s is %T", path, after)}
		}
		if !same {
			return lacks(path+"[]", merge(b), merge(a), false)
		}
		if len(a) != len(b) {
			return []string{fmt.Sprintf("%s has %d values, not %d", path, len(a), len(b))}
		}
		var all []string
		for i := range b {
			all = append(all, lacks(fmt.Sprintf("%s[%d]", path, i), b[i], a[i], true, changing...)...)
		}
		return all
	}
	if fmt.Sprintf("%T", before) != fmt.Sprintf("%T", after) && before != nil || same && before != after {
		return []string{fmt.Sprintf("%s is %v, not %v", path, after, before)}
	}
	return nil
}

// isSparseList reports whether the keys of an object are indices instead of field names. The index of
// a time bucket depends on when the test runs.
func isSparseList(object map[string]any) bool {
	for key := range object {
		if _, err := strconv.Atoi(key); err != nil {
			return false
		}
	}
	return len(object) > 0
}

// merge returns one object with the fields of all the given objects.
func merge(all []any) any {
	fields := map[string]any{}
	for _, v := range all {
		m, ok := v.(map[string]any)
		if !ok {
			return v
		}
		maps.Copy(fields, m)
	}
	return fields
}

func TestLacks(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	before := object{"id": "a", "next": "1", "runs": []any{object{"pod": "x"}, object{"error": "y"}}}
	cases := []struct {
		after any
		same  bool
		want  []string
	}{
		{object{"id": "a", "next": "2", "more": 1.0, "runs": []any{object{"pod": "x"}, object{"error": "y"}}}, true, nil},
		{object{"id": "b", "next": "2", "runs": []any{object{"error": "z", "pod": "q"}}}, false, nil},
		{object{"id": "b", "next": "2", "runs": []any{object{"pod": "x"}}}, true, []string{"$.id is b, not a", "$.runs has 1 values, not 2"}},
		{object{"id": 1.0, "runs": []any{object{"pod": "x"}}}, false, []string{"$.id is 1, not a", "$.next is gone", "$.runs[].error is gone"}},
		{"a", false, []string{"$ is string"}},
	}
	for _, c := range cases {
		if got := lacks("$", before, c.after, c.same, "next"); !slices.Equal(got, c.want) {
			t.Errorf("%v, same %v: %q, not %q", c.after, c.same, got, c.want)
		}
	}
}

func TestLacksInSparseLists(t *testing.T) {
	t.Parallel()
	type object = map[string]any
	cases := []struct {
		after      object
		same, fits bool
	}{
		{object{"102": 2.0}, false, true},
		{object{"102": 1.0}, true, false},
		{object{"102": "1"}, false, false},
		{object{}, false, false},
	}
	for _, c := range cases {
		if got := lacks("$", object{"101": 1.0}, c.after, c.same); (len(got) == 0) != c.fits {
			t.Errorf("%v, same %v: %q", c.after, c.same, got)
		}
	}
}
