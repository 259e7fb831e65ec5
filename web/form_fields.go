package web

import (
	"encoding"
	"encoding/json"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

// fieldTableName is the module from which dashboard/fields.js builds the job form.
const fieldTableName = "field_table.js"

// A formField is one input of the job form.
type formField struct {
	Name    string      `json:"name"`
	Section string      `json:"section"`
	Common  bool        `json:"common,omitempty"`
	Label   string      `json:"label"`
	Input   string      `json:"input"`
	Choices [][2]string `json:"choices,omitempty"`
	Hint    string      `json:"hint"`
}

// fieldTable returns a JavaScript module that exports the fields of a job.
func fieldTable() []byte {
	var fields []formField
	for _, section := range jobfield.Sections(jobfield.Jobs) {
		for _, f := range section.Fields {
			field := formField{Name: f.Name, Section: section.Title, Common: f.Common, Label: f.Label, Input: inputOf(&f), Hint: f.Hint()}
			for _, c := range f.Choices {
				field.Choices = append(field.Choices, [2]string{c.Value, c.Meaning})
			}
			fields = append(fields, field)
		}
	}
	data, _ := json.Marshal(fields) //nolint:errchkjson // strings and Booleans always encode
	return fmt.Appendf(nil, "export default %s;\n", data)
}

// inputOf returns the kind of input that edits a field.
func inputOf(f *jobfield.Field) string {
	switch f.In(new(core.Job)).(type) {
	case *bool:
		return "boolean"
	case *int, *uint64, *float64:
		return "number"
	case *time.Time:
		return "time"
	case *[]string:
		return "list"
	case *map[string]string:
		return "labels"
	case *string, *time.Duration, encoding.TextUnmarshaler:
		if f.Multiline {
			return "area"
		}
		return "text"
	}
	return "json"
}
