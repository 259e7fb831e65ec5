package jobfile

import (
	"encoding"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

var wholeWithPoint = regexp.MustCompile(`^-?\d+\.0+$`)

// normalize returns a copy of the object n with all values normalized. It returns nil if n has an
// unknown field or a parse error.
func (s *schema) normalize(n *node) *node {
	if n.broken || n.incomplete {
		return nil
	}
	normalized := &node{kind: kindObject, line: n.line, fields: make([]field, 0, len(n.fields))}
	for _, f := range n.fields {
		t, known := s.types[f.name]
		switch sub := s.subs[f.name]; {
		case !known || f.value.broken:
			return nil
		case f.value.kind == kindNull:
			continue
		case sub != nil && f.value.kind == kindObject:
			f.value = sub.normalize(f.value)
		default:
			f.value = normalizeField(f, t)
		}
		if f.value == nil {
			return nil
		}
		normalized.fields = append(normalized.fields, f)
	}
	return normalized
}

// normalizeField is like normalize but also handles syntax that is specific to the every_pod field.
func normalizeField(f field, t reflect.Type) *node {
	v := f.value
	if f.name != "every_pod" {
		return normalize(v, t)
	}
	switch { // every_pod also accepts a boolean (true means all pods) or a map of labels
	case v.kind == kindBool && v.text == "true":
		return &node{kind: kindText, line: v.line, text: core.AllPods}
	case v.kind == kindBool:
		return &node{kind: kindText, line: v.line}
	case v.kind == kindObject && len(v.fields) > 0 && !slices.ContainsFunc(v.fields, func(f field) bool { return f.value.kind != kindText }):
		pairs := make([]string, len(v.fields))
		for i, f := range v.fields {
			pairs[i] = f.name + "=" + f.value.text
		}
		return &node{kind: kindText, line: v.line, text: strings.Join(pairs, ", ")}
	}
	return normalize(v, t)
}

// normalize converts alternative notations for a value of type t to the notation that core decodes.
// It returns a new node instead of modifying v, because a YAML alias may refer to v elsewhere.
func normalize(v *node, t reflect.Type) *node {
	normalized := *v
	switch {
	case v.kind == kindList && t == reflect.TypeFor[core.Schedule]():
		return joinSchedules(v)
	case v.kind == kindText && t == reflect.TypeFor[time.Time]():
		if at, err := (timetext.Reader{}).Time(v.text); err == nil {
			normalized.text = at.UTC().Format(time.RFC3339Nano)
		}
	case v.kind == kindText && t.Kind() == reflect.Uint8 && reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		normalized.text = strings.ToLower(strings.TrimSpace(v.text)) // a policy name
	case v.kind == kindText && t == reflect.TypeFor[[]string]() && strings.TrimSpace(v.text) != "": // one name or a comma-separated list
		normalized = node{kind: kindList, line: v.line}
		for name := range strings.SplitSeq(v.text, ",") {
			normalized.items = append(normalized.items, &node{kind: kindText, line: v.line, text: strings.TrimSpace(name)})
		}
	case t.Kind() == reflect.Int || t.Kind() == reflect.Uint64 || t.Kind() == reflect.Float64:
		if v.kind == kindText && jsonNumber.MatchString(v.text) { // templates and spreadsheets often quote numbers
			normalized.kind = kindNumber
		}
		if wholeWithPoint.MatchString(v.text) {
			normalized.text, _, _ = strings.Cut(v.text, ".")
		}
	}
	if normalized.text == v.text && normalized.kind == v.kind {
		return v
	}
	return &normalized
}
