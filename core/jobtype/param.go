package jobtype

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
)

// A Param declares a value that a user can set for one run of a job. See [Job.Params].
//
// Every value is one line of UTF-8 with at most 1 KiB, and the names and values of one run have at most
// 4 KiB as JSON. If the job's handler is "exec", a text parameter without a pattern accepts only letters,
// digits, the characters _ - . , : / @ + and its default.
type Param struct {
	Name    string   `json:"name"`              // up to 40 lowercase letters, digits and underscores, starting with a letter
	Help    string   `json:"help,omitempty"`    // shown in the dashboard's form; up to 500 bytes
	Type    string   `json:"type,omitempty"`    // one of the constants such as [ParamInteger]; default: text
	Choices []string `json:"choices,omitempty"` // the values of a [ParamChoice]; up to 100
	Pattern string   `json:"pattern,omitempty"` // regular expression that the whole text, integer or date must match

	// Default is the value for a run that sets none, such as a scheduled run. Without a default, the
	// value is empty, or "false" for a boolean.
	Default string `json:"default,omitempty"`

	// Required rejects an empty value. Only a job with a core.Manual schedule can have a required
	// parameter without a default.
	Required bool `json:"required,omitempty"`
}

// Values of [Param.Type].
const (
	ParamText    = "text"    // must not start with "-", so that no program takes it for an option
	ParamInteger = "integer" // a decimal int64 without leading zeros
	ParamBoolean = "boolean" // "true" or "false"
	ParamDate    = "date"    // in the format [time.DateOnly]
	ParamChoice  = "choice"  // one of [Param.Choices]
)

// Allowed describes the values that the parameter accepts, as a noun phrase.
func (p Param) Allowed() string {
	var text string
	switch p.Type {
	case ParamInteger:
		text = "a whole number such as 42"
	case ParamBoolean:
		text = "true or false"
	case ParamDate:
		text = "a date such as 2026-01-31"
	case ParamChoice:
		text = "one of " + strings.Join(p.Choices, ", ")
	default:
		text = "one line of text"
	}
	if p.Pattern != "" {
		text += ` that matches "` + p.Pattern + `"`
	}
	return text
}

// ParamValues holds the parameter values of one run as a JSON object with sorted names, or "" if there
// are none. Unlike a map, it is immutable and keeps [Outcome] and [Event] comparable.
type ParamValues string

// ParamValuesOf is the inverse of [ParamValues.Map]. Invalid UTF-8 becomes U+FFFD, which no parameter
// accepts.
func ParamValuesOf(values map[string]string) ParamValues {
	if len(values) == 0 {
		return ""
	}
	return ParamValues(format.MarshalPlain(values))
}

// Get returns the value of a parameter, or "" if it has none.
func (v ParamValues) Get(name string) string { return v.Map()[name] }

// IsZero reports whether there are no values.
func (v ParamValues) IsZero() bool { return v == "" }

// Map returns the values by name.
func (v ParamValues) Map() (values map[string]string) {
	if v != "" {
		_ = json.Unmarshal([]byte(v), &values) // ParamValuesOf has produced the JSON
	}
	return values
}

// String lists the values in the format `customer="C-7" days="3"`.
func (v ParamValues) String() string {
	values := v.Map()
	pairs := make([]string, 0, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, fmt.Sprintf("%s=%q", name, values[name]))
	}
	return strings.Join(pairs, " ")
}

// MarshalJSON encodes the values as an object of strings.
func (v ParamValues) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(v, "{}")), nil }

// UnmarshalJSON decodes an object of strings, numbers and booleans. A number keeps its exact text.
func (v *ParamValues) UnmarshalJSON(b []byte) error {
	var members map[string]json.RawMessage
	if json.Unmarshal(b, &members) != nil {
		return &storetype.FieldError{Field: "params", Problem: "the value is not an object", Remedy: `write {"name": "value"}`}
	}
	if name, found := repeatedKey(b); found {
		return &storetype.FieldError{Field: "params." + name, Problem: "the parameter is set twice", Remedy: "remove one of the values"}
	}
	values := make(map[string]string, len(members))
	for name, member := range members {
		text := string(member)
		switch member[0] {
		case '"':
			_ = json.Unmarshal(member, &text) // the whole object was valid
		case '{', '[', 'n':
			return &storetype.FieldError{Field: "params." + name, Problem: "the value is an object, a list or null", Remedy: "use a string, a number or a boolean"}
		}
		values[name] = text
	}
	*v = ParamValuesOf(values)
	return nil
}

// repeatedKey returns a key that a JSON object has twice. Package json would silently use the last value.
func repeatedKey(object []byte) (key string, found bool) {
	seen := map[string]bool{}
	d := fastjson.Decode(object)
	for n := 0; d.Item(n, '{', '}'); n++ {
		key = string(d.Key())
		if seen[key] {
			return key, true
		}
		seen[key] = true
		d.Raw()
	}
	return "", false
}
