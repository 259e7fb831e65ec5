package web

import (
	"reflect"
	"strings"
)

// A jsonField describes how a struct field appears in a request or response body.
type jsonField struct {
	name     string
	goType   reflect.Type
	optional bool // the tag has omitempty or omitzero
}

// jsonFields returns the JSON fields of a struct type, including those of embedded structs. It skips
// untagged fields, because the API's types name every member in a tag.
func jsonFields(t reflect.Type) []jsonField {
	var fields []jsonField
	for _, field := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		inBody := field.IsExported() && name != "" && name != "-"
		if inBody {
			fields = append(fields, jsonField{name: name, goType: field.Type, optional: strings.Contains(options, "omit")})
		}
	}
	return fields
}
