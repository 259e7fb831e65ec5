package jobfile

import (
	"bytes"
	"encoding/json"
	"reflect"
	"time"

	"github.com/belfry-io/belfry/core"
)

// An export writes these fields in addition to the job definitions.
const (
	progressField  = "progress"  // job field that holds a [core.Progress]
	calendarsField = "calendars" // top-level field that holds a list of [core.Calendar]
)

// takeProgress reads a job's progress, and returns the job without that field.
func (e *entry) takeProgress(n *node) *node {
	v := n.get(progressField)
	if v == nil {
		return n
	}
	var p core.Progress
	if err := normalizeTimes(v).decodeValid(&p); err != nil {
		e.add(v.line, e.id, "%s: %v; keep the field as the export wrote it, or remove it", progressField, err)
	}
	if e.read.Progress == nil {
		e.read.Progress = map[string]core.Progress{}
	}
	e.read.Progress[e.id] = p
	return n.without(progressField)
}

// normalizeTimes returns a copy of a progress value with its times in RFC 3339 format. YAML tools
// often rewrite timestamps in another format.
func normalizeTimes(n *node) *node {
	out := *n
	out.items, out.fields = nil, nil
	for _, item := range n.items {
		out.items = append(out.items, normalizeTimes(item))
	}
	for _, f := range n.fields {
		if f.name != "reason" {
			f.value = normalize(normalizeTimes(f.value), reflect.TypeFor[time.Time]())
		}
		out.fields = append(out.fields, f)
	}
	return &out
}

func (d *decoder) calendars(list *node) {
	const example = "write a list such as [{name: holidays, days: [{day: 2026-12-25}]}]"
	if list.kind != kindList && list.kind != kindNull {
		d.add(list.line, "", "%s is %s; %s", calendarsField, list.describe(), example)
	}
	seen := map[string]bool{}
	for _, c := range d.read.Calendars {
		seen[c.Name] = true
	}
	for _, n := range list.items {
		if d.full() {
			return
		}
		var c core.Calendar
		switch err := n.decodeValid(&c); {
		case err != nil:
			d.add(n.line, "", "%s: %v; %s", calendarsField, err, example)
		case seen[c.Name]:
			d.add(n.line, "", "%s: %q is defined twice; remove one", calendarsField, c.Name)
		default:
			seen[c.Name] = true
			d.read.Calendars = append(d.read.Calendars, c)
		}
	}
}

// decodeValid decodes n into v, rejects unknown fields, and validates the result.
func (n *node) decodeValid(v interface{ Validate() error }) error {
	dec := json.NewDecoder(bytes.NewReader(n.json()))
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return err
	}
	return v.Validate()
}

// addJSON adds a field that holds the JSON encoding of v.
func (n *node) addJSON(name string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	value, err := parseJSON(data)
	if err == nil {
		n.fields = append(n.fields, field{name: name, value: value})
	}
	return err
}
