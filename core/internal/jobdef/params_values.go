package jobdef

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/validate"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/fastjson"
	"github.com/belfry-io/belfry/internal/base/jobsyntax"
)

// Values holds the parameter values of one run as a JSON object with sorted names, or "" if there
// are none. It is a string so that it is immutable and comparable.
type Values string

// ValuesOf is the inverse of [Values.Map]. Invalid UTF-8 becomes U+FFFD, which no parameter accepts.
func ValuesOf(values map[string]string) Values {
	if len(values) == 0 {
		return ""
	}
	return Values(format.MarshalPlain(values))
}

// Map returns the values by name.
func (v Values) Map() (values map[string]string) {
	if v != "" {
		_ = json.Unmarshal([]byte(v), &values) // ValuesOf has produced the JSON
	}
	return values
}

// String lists the values in the format `customer="C-7" days="3"`.
func (v Values) String() string {
	values := v.Map()
	pairs := make([]string, 0, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		pairs = append(pairs, fmt.Sprintf("%s=%q", name, values[name]))
	}
	return strings.Join(pairs, " ")
}

// MarshalJSON encodes the values as an object of strings.
func (v Values) MarshalJSON() ([]byte, error) { return []byte(cmp.Or(v, "{}")), nil }

// UnmarshalJSON decodes an object of strings, numbers and booleans. A number keeps its exact text.
func (v *Values) UnmarshalJSON(b []byte) error {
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
	*v = ValuesOf(values)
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

func (v Values) checkSize() error {
	if len(v) <= maxValuesJSON {
		return nil
	}
	return &storetype.FieldError{
		Field:   "params",
		Problem: fmt.Sprintf("the names and values have %d bytes as JSON", len(v)),
		Remedy:  fmt.Sprintf("use at most %d", maxValuesJSON),
	}
}

// DefaultValues returns the values of a run that sets none. They may be incomplete.
func (j *Job) DefaultValues() Values { return ValuesOf(j.defaults()) }

func (j *Job) defaults() map[string]string {
	values := make(map[string]string, len(j.Params))
	for i := range j.Params {
		values[j.Params[i].Name] = j.Params[i].defaultValue()
	}
	return values
}

// Bind checks the given values, and completes them with the defaults. It decides both whether a
// request is accepted and what each attempt receives (R59).
func (j *Job) Bind(given Values) (Values, error) {
	if given == "" && len(j.Params) == 0 {
		return "", nil
	}
	values := j.defaults()
	maps.Copy(values, given.Map())
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if j.param(name) == nil {
			return "", j.unknownParam(name)
		}
	}

	var c validate.Errors
	for i := range j.Params {
		p := &j.Params[i]
		c.Add(j.checkValue(p, values[p.Name]))
	}
	if len(c) > 0 {
		return "", errors.Join(c...)
	}
	bound := ValuesOf(values)
	return bound, bound.checkSize()
}

// checkValue returns an error unless the job accepts value for its parameter p. The default is never
// restricted, because the job's author has written it.
func (j *Job) checkValue(p *Param, value string) error {
	field := "params." + p.Name
	if err := p.check(field, value); err != nil {
		return err
	}
	if jobsyntax.RestrictsParam(j.HandlerName(), p.Type, p.Pattern) && value != p.Default && !jobsyntax.IsRestricted(value) {
		return &storetype.FieldError{
			Field:   field,
			Problem: fmt.Sprintf("%q has white space or a character that a shell could interpret", value),
			Remedy:  "use " + jobsyntax.RestrictedText + ", or give the parameter a pattern that allows more",
		}
	}
	return nil
}

func (j *Job) unknownParam(name string) error {
	remedy := "run the job without parameters"
	if len(j.Params) > 0 {
		remedy = "use " + strings.Join(slices.Sorted(maps.Keys(j.defaults())), ", ")
	}
	return &storetype.FieldError{Field: "params", Problem: fmt.Sprintf("the job has no parameter %.50q", name), Remedy: remedy}
}
