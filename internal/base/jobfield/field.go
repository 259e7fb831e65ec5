// Package jobfield describes each field of a job or a task once. The flags, the OpenAPI document, the
// dashboard's form and docs/reference/job-fields.md are derived from its table. A field's type comes
// from the Go struct that has the same JSON name.
package jobfield

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/jsontag"
)

// A Field is one row of the table.
type Field struct {
	Name    string // the JSON name, with a dot for a nested field
	Of      Owner
	Label   string // in the dashboard
	Example string // a valid value other than the default, as JSON; only the tests use it

	// Help and Default are Markdown, in which `name` can refer to another field. Help consists of
	// sentences, and one {word} in it names the flag's value, unless the field is a Boolean.
	Help    string
	Default string   // or one of the constants required, none and off
	Choices []Choice // the values of a policy, starting with the default

	// Needs is the feature that keeps a definition with this field from older pods (R12). A new field
	// gets a new name of lowercase letters and hyphens, which becomes part of the stored format. Use
	// Nothing only if a pod that ignores the field would still run the job correctly.
	Needs   string
	RunWith Inheritance

	// The remaining columns are optional.
	TaskHelp    string // replaces Help for a task
	TaskDefault string // replaces Default for a task
	Details     string // follows Help in the reference and the OpenAPI document
	FlagDetails string // follows Help in the flag's help
	Flag        string // the name of the flag, if it is not Name with hyphens
	Zero        string // the remedy if a user may not write 0; see [Field.ApplyZero]
	Common      bool   // the form shows the field before the advanced settings
	Multiline   bool   // the form offers several lines
}

// An Owner tells whether users can set a field on jobs, on tasks or on both.
type Owner int

// The owners of a field.
const (
	Jobs Owner = 1 << iota
	Tasks
)

// Nothing is a value of [Field.Needs]. It means that pods of every supported version may run a job that sets
// the field.
const Nothing = "-"

// An Inheritance specifies whether a run copies a field from its job. It applies to runs with a
// custom payload (core.Scheduler.RunWith). Such a run copies the fields that decide how and where
// the job runs, but not the fields that decide when.
type Inheritance int

// The zero value is invalid, so that each row has to decide.
const (
	Copied Inheritance = iota + 1
	NotCopied
)

// A Choice is one value of a policy.
type Choice struct {
	Value   string
	Meaning string
}

// A Section is a group of fields in the form and in the reference.
type Section struct {
	Title  string
	Fields []Field
}

// Sections returns the fields that belong to any of the owners, by section. The texts are those
// for a task if the only owner is Tasks.
func Sections(owners Owner) (sections []Section) {
	for _, s := range table {
		var fields []Field
		for _, f := range s.Fields {
			if owners == Tasks {
				f.Help = cmp.Or(f.TaskHelp, f.Help)
				f.Default = cmp.Or(f.TaskDefault, f.Default)
			}
			if f.Of&owners != 0 {
				fields = append(fields, f)
			}
		}
		if len(fields) > 0 {
			sections = append(sections, Section{s.Title, fields})
		}
	}
	return sections
}

// All is like [Sections], but returns one list.
func All(owners Owner) (fields []Field) {
	for _, s := range Sections(owners) {
		fields = append(fields, s.Fields...)
	}
	return fields
}

// Find returns the row with the given name, or nil.
func Find(name string) *Field {
	for _, s := range table {
		for i := range s.Fields {
			if s.Fields[i].Name == name {
				return &s.Fields[i]
			}
		}
	}
	return nil
}

// FlagName returns the name of the flag that sets the named field, which need not be in the table.
func FlagName(name string) string {
	if f := Find(name); f != nil && f.Flag != "" {
		return f.Flag
	}
	return strings.ReplaceAll(strings.ReplaceAll(name, ".", "-"), "_", "-")
}

// Index returns the index sequence of the field in the struct type t, or nil if t lacks the field.
func (f *Field) Index(t reflect.Type) []int { return indexOf(t, f.Name) }

// MustIndex is like [Field.Index], but panics if t lacks the field, which means that a step of adding
// the field is missing.
func (f *Field) MustIndex(t reflect.Type) []int {
	index := f.Index(t)
	if index == nil {
		panic(fmt.Sprintf("the table has a row for %[1]s, but %[2]v lacks the field; add a field with the JSON name %[1]s to %[2]v, "+
			`as "A job field or a task field" in ARCHITECTURE.md describes`, f.Name, t))
	}
	return index
}

func indexOf(t reflect.Type, path string) []int {
	first, rest, nested := strings.Cut(path, ".")
	for _, member := range jsontag.Fields(t) {
		if member.Name != first {
			continue
		}
		if !nested {
			return slices.Clone(member.Index)
		}
		if inner := indexOf(member.Type, rest); inner != nil {
			return slices.Concat(member.Index, inner)
		}
	}
	return nil
}

// In returns a pointer to the field in the struct to which definition points. It panics if the struct
// lacks the field.
func (f *Field) In(definition any) any {
	v := reflect.ValueOf(definition).Elem()
	return v.FieldByIndex(f.MustIndex(v.Type())).Addr().Interface()
}
