package jobfile

import (
	"encoding/json"
	"reflect"
	"strconv"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

const paramsField = "params"

//nolint:gochecknoglobals // never modified after initialization
var paramSchema = schemaOf(reflect.TypeFor[core.Param]())

// ParseParams parses the value of a job's params field, in YAML or JSON. The name argument appears in
// errors. [core.Job.Validate] checks the meaning of the result.
func ParseParams(name, text string) ([]core.Param, error) {
	e := &entry{decoder: &decoder{problems: problems{file: name}}, wrong: map[string]bool{}}
	docs, errs := parse(name, []byte(text))
	e.addParseErrors(errs)
	var params []core.Param
	for _, doc := range docs {
		params = append(params, e.params(doc)...)
	}
	return params, e.err()
}

// takeParams reads a job's parameters, and returns the job without that field.
func (e *entry) takeParams(n *node) (*node, []core.Param) {
	list := n.get(paramsField)
	if list == nil {
		return n, nil
	}
	return n.without(paramsField), e.params(list)
}

// params returns nil after an error, so that validation does not report the same fault again.
func (e *entry) params(list *node) []core.Param {
	if list.broken || list.kind == kindNull {
		return nil
	}
	if list.kind != kindList {
		e.addParts(list.line, e.id, &core.FieldError{
			Field: paramsField, Problem: "the value cannot be " + list.describe(), Remedy: "write a list such as [{name: customer, required: true}]",
		})
		return nil
	}

	var params []core.Param
	for i, item := range list.items {
		if p, ok := e.param(item, paramsField+"."+strconv.Itoa(i)); ok {
			params = append(params, p)
		}
	}
	if len(params) < len(list.items) {
		return nil
	}
	return params
}

func (e *entry) param(n *node, path string) (p core.Param, ok bool) {
	if n.kind != kindObject {
		e.addParts(n.line, e.id, &core.FieldError{Field: path, Problem: "a parameter cannot be " + n.describe(), Remedy: "write an object such as {name: customer}"})
		return p, false
	}
	ok = true
	for _, f := range n.fields {
		t, known := paramSchema.types[f.name]
		if !known {
			e.unknown(f, paramSchema, path+".")
			ok = false
			continue
		}
		if f.name == "default" {
			f.value = defaultAsText(f.value, n.get("type"))
		}
		single := node{kind: kindObject, fields: []field{f}}
		if err := json.Unmarshal(single.json(), &p); err != nil {
			bad := explain(path+"."+f.name, f.value, t, nil, err)
			if f.name == "choices" {
				bad.Problem, bad.Remedy = "the value is not a list of texts", `write a list such as [eu, "2"], with numbers in quotes`
			}
			e.addParts(f.value.line, e.id, bad)
			ok = false
		}
	}
	return p, ok
}

// defaultAsText lets the default of an integer or a boolean be written without quotes. Other types
// need them, because YAML would turn a text such as 007 into 7.
func defaultAsText(value, paramType *node) *node {
	switch {
	case paramType == nil:
	case value.kind == kindNumber && paramType.text == jobtype.ParamInteger, value.kind == kindBool && paramType.text == jobtype.ParamBoolean:
		return &node{kind: kindText, line: value.line, text: value.text}
	}
	return value
}
