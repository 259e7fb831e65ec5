package web

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/jsontag"
)

// schemas holds the OpenAPI schemas of the request and response types, by name.
type schemas map[string]object

func (s schemas) named(name string, schema object) object {
	s[name] = schema
	return object{"$ref": "#/components/schemas/" + name}
}

// of returns the schema of t as encoding/json encodes it. The argument durations is true inside
// types with a custom JSON encoding, which write durations as strings.
func (s schemas) of(t reflect.Type, durations bool) object { //nolint:revive // the flag is inherited from the enclosing type
	switch t {
	case reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[core.Payload](), reflect.TypeFor[json.RawMessage]():
		return object{"description": "Any JSON value."}
	case reflect.TypeFor[jobtype.Attempts]():
		return object{"type": "array", "items": s.of(reflect.TypeFor[jobtype.Attempt](), durations)}
	case reflect.TypeFor[core.ParamValues]():
		return object{
			"type": "object", "additionalProperties": object{"type": []string{"string", "integer", "boolean"}},
			"description": "The values of the job's parameters, by name. A response has only strings.",
		}
	case reflect.TypeFor[time.Duration]():
		if durations {
			return object{"type": "string", "examples": []string{"5m"}}
		}
		return object{"type": "integer", "description": "nanoseconds"}
	}
	if t.Kind() != reflect.Pointer && t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return object{"type": "string"}
	}
	switch t.Kind() { //nolint:exhaustive // the remaining kinds in use are integers
	case reflect.Pointer:
		return s.of(t.Elem(), durations)
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice:
		return object{"type": "array", "items": s.of(t.Elem(), durations)}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem(), durations)}
	case reflect.Struct:
		name := schemaName(t)
		if s[name] == nil {
			s[name] = object{} // placeholder, in case the type is recursive
			s[name] = s.fields(t, durations || t.Implements(reflect.TypeFor[json.Marshaler]()))
		}
		return object{"$ref": "#/components/schemas/" + name}
	}
	return object{"type": "integer"}
}

func (s schemas) fields(t reflect.Type, durations bool) object {
	properties, required := object{}, []string{}
	rows := tableRows(t)
	for _, field := range jsontag.Fields(t) {
		schema := s.of(field.Type, durations)
		if text := fieldDescription(rows, field.Name); text != "" {
			schema["description"] = text
		}
		properties[field.Name] = schema
		if !field.Optional {
			required = append(required, field.Name)
		}
	}
	return object{"type": "object", "properties": properties, "required": required}
}

// tableRows returns the rows of the table of fields for a job or a task, and nil for other types.
func tableRows(t reflect.Type) []jobfield.Field {
	switch t {
	case reflect.TypeFor[core.Job]():
		return jobfield.All(jobfield.Jobs)
	case reflect.TypeFor[core.Task]():
		return jobfield.All(jobfield.Tasks)
	}
	return nil
}

// fieldDescription explains the named field, and returns "" if rows lacks it. It lists the members of
// a nested object, because jobs and tasks share that object's schema but not its defaults.
func fieldDescription(rows []jobfield.Field, name string) string {
	var members []string
	for _, f := range rows {
		if f.Name == name {
			return f.Description()
		}
		if member, nested := strings.CutPrefix(f.Name, name+"."); nested {
			members = append(members, "- `"+member+"`: "+f.Description())
		}
	}
	return strings.Join(members, "\n")
}

// schemaName returns the name of a struct type in the OpenAPI document. Generated clients depend on
// these names, so some of them differ from the names of the Go types.
func schemaName(t reflect.Type) string {
	published := map[string]string{
		"alert":              "Need",
		"backfillBody":       "FillBody",
		"backfillEnd":        "FillEnd",
		"backfillResponse":   "FillAnswer",
		"definitionResponse": "DefinedAnswer",
		"fieldProblem":       "Mistake",
		"marker":             "Sign",
		"outcomeSummary":     "Brief",
		"upcoming":           "Soon",
	}
	name := t.Name()
	if p, ok := published[name]; ok {
		return p
	}
	if base, ok := strings.CutSuffix(name, "Response"); ok {
		name = base + "Answer"
	}
	return strings.ToUpper(name[:1]) + name[1:]
}
