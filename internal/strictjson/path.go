package strictjson

import (
	"cmp"
	"reflect"
	"strings"

	"github.com/belfry-io/belfry/internal/base/jsontag"
)

// jsonPath follows JSON names and array indexes from the type t. It returns the name of the value
// that they lead to, such as "days[0].name", and its type. The type is nil if a name is unknown.
func jsonPath(t reflect.Type, path []string) (string, reflect.Type) {
	var text strings.Builder
	for _, name := range path {
		isIndex := t != nil && t.Kind() == reflect.Slice
		name, t = jsonMember(t, name)
		if isIndex {
			text.WriteString("[" + name + "]")
		} else {
			text.WriteString("." + name)
		}
	}
	return cmp.Or(strings.TrimPrefix(text.String(), "."), "body"), t
}

// jsonMember returns the declared name and the type of a member or an element of t. Like package
// json, it ignores the case of a field's name.
func jsonMember(t reflect.Type, name string) (string, reflect.Type) {
	switch {
	case t == nil:
	case t.Kind() == reflect.Pointer:
		return jsonMember(t.Elem(), name)
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Map:
		return name, t.Elem()
	case t.Kind() == reflect.Struct:
		for _, field := range jsontag.Fields(t) {
			if strings.EqualFold(field.Name, name) {
				return field.Name, field.Type
			}
		}
	}
	return name, nil
}
