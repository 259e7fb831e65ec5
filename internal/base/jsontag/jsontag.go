// Package jsontag lists the fields of a struct by the names in their JSON tags.
package jsontag

import (
	"reflect"
	"slices"
	"strings"
	"sync"
)

// A Field describes how a struct field appears in JSON.
type Field struct {
	Name     string
	Type     reflect.Type
	Index    []int // for [reflect.Value.FieldByIndex]
	Optional bool  // the tag has omitempty or omitzero
}

//nolint:gochecknoglobals // a cache of values that never change
var fieldsByType sync.Map // from reflect.Type to []Field

// Fields returns the JSON fields of a struct type in declaration order, including those of embedded
// structs. Unlike package json, it skips a field whose tag has no name. The result is cached, so the
// caller must not modify it.
func Fields(t reflect.Type) []Field {
	cached, _ := fieldsByType.Load(t)
	fields, ok := cached.([]Field)
	if !ok {
		fields = readFields(t)
		fieldsByType.Store(t, fields)
	}
	return fields
}

func readFields(t reflect.Type) []Field {
	var fields []Field
	for _, field := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.IsExported() && name != "" && name != "-" {
			fields = append(fields, Field{Name: name, Type: field.Type, Index: field.Index, Optional: strings.Contains(options, "omit")})
		}
	}
	return slices.Clip(fields)
}
