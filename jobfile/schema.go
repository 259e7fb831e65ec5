package jobfile

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jsontag"
	"github.com/belfry-io/belfry/internal/base/textutil"
)

// A schema describes the fields of an object in a job file. It is derived from the Go type by
// reflection, so it always matches that type.
type schema struct {
	names []string // in the order of an export
	types map[string]reflect.Type
	subs  map[string]*schema // schemas of nested objects, by field name
}

//nolint:gochecknoglobals // never modified after initialization
var jobSchema = schemaOf(reflect.TypeFor[core.Job]()).
	move("timeout", "retry").move("jitter", "timeout").move("requires_within", "requires").move("retention", "keep")

// move puts a field after the one that it belongs with. The stored format of a job has its durations last.
func (s *schema) move(name, after string) *schema {
	s.names = slices.DeleteFunc(s.names, func(other string) bool { return other == name })
	s.names = slices.Insert(s.names, slices.Index(s.names, after)+1, name)
	return s
}

func schemaOf(t reflect.Type) *schema {
	s := &schema{types: make(map[string]reflect.Type), subs: make(map[string]*schema)}
	for _, f := range jsontag.Fields(t) {
		s.names = append(s.names, f.Name)
		s.types[f.Name] = f.Type
		if f.Type.Kind() != reflect.Struct {
			continue
		}
		if sub := schemaOf(f.Type); len(sub.names) > 0 {
			s.subs[f.Name] = sub
		}
	}
	return s
}

// example returns a sample object for an error message. If v is valid for one of the schema's
// fields, the sample sets the first such field to v. Otherwise the result lists the field names.
func (s *schema) example(path string, v *node) string {
	for _, name := range s.names {
		if v.kind != kindList && tryField(field{name: name, value: v}, path+".") == nil {
			return fmt.Sprintf("{%s: %s}", name, v.text)
		}
	}
	return "{" + s.names[0] + ": ...}; its fields are " + strings.Join(s.names, ", ")
}

// expectedSyntax describes, for an error message, how to write a value of type t.
func expectedSyntax(t reflect.Type) string {
	switch t {
	case reflect.TypeFor[time.Duration]():
		return `a duration such as "30s" or "1h30m"`
	case reflect.TypeFor[time.Time]():
		return `a time such as "2026-01-02T03:04:05Z"`
	case reflect.TypeFor[core.Schedule]():
		return `a schedule such as "every 5s" or "cron 0 9 * * MON-FRI Asia/Seoul"`
	case reflect.TypeFor[core.Rate]():
		return `a rate such as "100/1m"`
	case reflect.TypeFor[core.Payload]():
		return `any value, or bytes as {"$base64": "..."}`
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return "a name"
	}
	switch t.Kind() { //nolint:exhaustive // only these kinds occur in core.Job
	case reflect.Bool:
		return "true or false"
	case reflect.Uint64:
		return "a whole number, 0 or more"
	case reflect.Int:
		return "a whole number"
	case reflect.Float64:
		return "a number"
	case reflect.Slice:
		return "a list such as [one, two]"
	case reflect.Map, reflect.Struct:
		return "an object"
	}
	return "text"
}

// nearest returns the known name that is most similar to name. It returns "" if every known name
// differs in more than a third of the letters.
func nearest(name string, known []string) string {
	const tooLong = 40
	if len(name) > tooLong {
		return ""
	}
	best, least := "", 1+max(1, len(name)/3)
	for _, k := range known {
		if d := textutil.Distance(foldName(name), foldName(k)); d < least {
			best, least = k, d
		}
	}
	return best
}

// foldName converts s to lower case and removes word separators, so that maxRuns, max-runs and
// max_runs compare equal.
func foldName(s string) string {
	return strings.NewReplacer("_", "", "-", "", " ", "").Replace(strings.ToLower(s))
}
