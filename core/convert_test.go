package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/migrate"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/schedule"
	"github.com/belfry-io/belfry/core/internal/step"
)

// fill gives every field of v a value that no other field has. next counts the values.
func fill(v reflect.Value, next *int) {
	*next++
	text := strconv.Itoa(*next)
	switch target := v.Addr().Interface().(type) {
	case *time.Time:
		*target = time.Unix(int64(*next), 0).UTC()
	case *Schedule:
		*target = Every(time.Hour)
	case *Payload:
		*target = JSON(text)
	case *jobdef.Values:
		*target = jobdef.ValuesOf(map[string]string{text: text})
	case *step.OutcomeKind:
		*target = step.Lost // attempts are encoded, so their kind must be valid
	case *error:
		*target = errors.New(text)
	case *map[string]string:
		*target = map[string]string{text: text}
	case *string:
		*target = text
	case *bool:
		*target = true
	default:
		switch v.Kind() {
		case reflect.Struct:
			for _, field := range v.Fields() {
				fill(field, next)
			}
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0), next)
		default:
			v.Set(reflect.ValueOf(*next).Convert(v.Type()))
		}
	}
}

func filled[T any]() *T {
	value := new(T)
	fill(reflect.ValueOf(value).Elem(), new(int))
	return value
}

// flatten lists the path and the value of every field, without the names of the types.
func flatten(path string, v reflect.Value) (lines []string) {
	switch value := v.Interface().(type) {
	case Attempts:
		return flatten(path, reflect.ValueOf(value.All()))
	case time.Time, Schedule, schedule.Schedule, Payload, jobdef.Payload, ParamValues:
		return []string{fmt.Sprint(path, "=", value)}
	}
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				lines = append(lines, flatten(path+"."+field.Name, value)...)
			}
		}
	case reflect.Slice:
		for _, item := range v.Seq2() {
			lines = append(lines, flatten(path+"[]", item)...)
		}
	case reflect.Uint8:
		lines = []string{fmt.Sprint(path, "=", v.Uint())}
	default:
		lines = []string{fmt.Sprint(path, "=", v)}
	}
	return lines
}

func TestFieldsSurviveConversions(t *testing.T) {
	job, event, progress, maintenance := filled[Job](), filled[report.Event](), filled[Progress](), filled[records.Maintenance]()
	maintenance.Past = nil // only a survey reports these, in PastHolds
	for _, c := range []struct{ from, to any }{
		{*job, *job.internal()},
		{*job, publicJob(job.internal())},
		{*event, publicEvent(event)},
		{*progress, *progress.internal()},
		{*progress, publicProgress(*progress.internal())},
		{*maintenance, publicMaintenance(*maintenance, fullAccess)},
	} {
		want, got := flatten("", reflect.ValueOf(c.from)), flatten("", reflect.ValueOf(c.to))
		// The notifier adds the pod's name to an event, and creates the events that have a count.
		// Whether a list of holds is complete depends on the migration, and is not stored with it.
		// A request marks its own events.
		added := []string{".Pod=", ".Count=0", ".Incomplete=false", ".ByRequest=false"}
		got = slices.DeleteFunc(got, func(line string) bool { return slices.Contains(added, line) })
		internalOnly := []string{".OverridesVersion", ".Outcome.Queue", ".Outcome.Group"} // for heartbeats and for erasure
		want = slices.DeleteFunc(want, func(line string) bool {
			path, _, _ := strings.Cut(line, "=")
			return slices.Contains(internalOnly, path)
		})
		if len(want) < 6 || !slices.Equal(got, want) {
			t.Errorf("%T to %T:\n got %q\nwant %q", c.from, c.to, got, want)
		}
	}
}

// Job files and the OpenAPI document take their field names from the public types, but the internal
// types do the encoding.
func TestFieldsOfCounterpartsHaveTheSameJSONNames(t *testing.T) {
	tags := func(value any) (list []reflect.StructTag) {
		for field := range reflect.TypeOf(value).Fields() {
			list = append(list, field.Tag)
		}
		return list
	}
	for _, pair := range [][2]any{{Job{}, jobdef.Job{}}, {Misfire{}, jobdef.Misfire{}}, {Retry{}, jobdef.Retry{}}, {Param{}, jobdef.Param{}}} {
		if public, internal := tags(pair[0]), tags(pair[1]); !slices.Equal(public, internal) {
			t.Errorf("%T has the tags %q, but %T has %q", pair[0], public, pair[1], internal)
		}
	}
}

// enumerations returns the names in each block of typed constants in the files, by type.
func enumerations(t *testing.T, files ...string) map[string][]string {
	names := map[string][]string{}
	for _, path := range files {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			block, ok := decl.(*ast.GenDecl)
			if !ok || block.Tok != token.CONST {
				continue
			}
			if typ, ok := block.Specs[0].(*ast.ValueSpec).Type.(*ast.Ident); ok {
				for _, spec := range block.Specs {
					names[typ.Name] = append(names[typ.Name], spec.(*ast.ValueSpec).Names[0].Name)
				}
			}
		}
	}
	return names
}

// Enumerations are converted by number, so both sides must list their constants in the same order.
func TestCounterpartsHaveTheSameConstants(t *testing.T) {
	public := enumerations(t, "job_policy.go", "outcome.go", "run.go", "event.go")
	internal := enumerations(t, "internal/jobdef/policy.go", "internal/step/outcome_kind.go", "internal/report/event.go")
	if len(public) < 8 || !reflect.DeepEqual(public, internal) {
		t.Errorf("the constants differ:\n  public %v\ninternal %v", public, internal)
	}
	texts := []string{MigrationStandby, MigrationTarget, MigrationSource, MigrationRestore, MigrateStart, MigrateResume, MigrateReverse, MigrateNothing}
	want := []string{
		meta.RoleStandby, meta.RoleTarget, meta.RoleSource, meta.RoleRestore,
		migrate.ActionStart, migrate.ActionResume, migrate.ActionReverse, migrate.ActionNothing,
	}
	if !slices.Equal(texts, want) {
		t.Errorf("the public names of roles and actions are %q, want %q", texts, want)
	}
}

// Backends and other programs decode the entries of a history as an Outcome.
func TestStoredOutcomeDecodesAsAnOutcome(t *testing.T) {
	stored := filled[step.Outcome]()
	stored.Cause, stored.Work = step.CauseManual, step.CustomWork
	stored.Attempts[0].Snoozed = false // only its kind marks a snoozed attempt in the store
	var got Outcome
	if err := json.Unmarshal(step.EncodeBrief(stored), &got); err != nil || got != publicOutcome(*stored) {
		t.Errorf("got %#v (%v), want %#v", got, err, publicOutcome(*stored))
	}
}
