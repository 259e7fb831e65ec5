package jobfile

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// job decodes one job. If the job fails to decode as a whole, it decodes each field separately so
// that every invalid field is reported with its own line number. It then decodes the valid fields
// together.
func (d *decoder) job(n *node) core.Job {
	if n.broken && n.kind != kindObject {
		return core.Job{}
	}
	if n.kind != kindObject {
		d.add(n.line, "", "a job must be an object, not %s", n.describe())
		return core.Job{}
	}
	e := &entry{decoder: d, node: n, wrong: make(map[string]bool)}
	if id := n.get("id"); id != nil && id.kind == kindText {
		e.id = id.text
	}
	if payload := n.get(payloadField); payload != nil && payload.kind != kindNull {
		e.checkLiterals(payload)
	}
	n, params := e.takeParams(e.takeProgress(e.takePause(n)))
	var job core.Job
	if whole := jobSchema.normalize(n); whole == nil || json.Unmarshal(whole.json(), &job) != nil {
		job = core.Job{}
		if err := json.Unmarshal(e.fields(n, jobSchema, "").json(), &job); err != nil {
			d.add(n.line, e.id, "%v", err) // not expected, because each field decoded successfully on its own
			return core.Job{}
		}
	}
	job.Params = params
	timesToUTC(&job)
	if len(job.Requires) > 0 && job.Schedule == (core.Schedule{}) { // the only schedule that a join can have
		job.Schedule = core.Manual()
	}
	e.applyZeros(&job, n, "")
	e.validate(job)
	e.checkUniqueID(job.ID)
	return job
}

// applyZeros keeps a 0 in the object n from selecting a default. prefix is the path of n.
func (e *entry) applyZeros(job *core.Job, n *node, prefix string) {
	for _, f := range n.fields {
		path := prefix + f.name
		if prefix == "" && jobSchema.subs[f.name] != nil && !e.wrong[path] {
			e.applyZeros(job, f.value, path+".")
		}
		row := jobfield.Find(path)
		if row == nil || strings.Contains(f.name, ".") || f.value.kind == kindNull || e.wrong[path] {
			continue
		}
		if remedy := row.ApplyZero(job); remedy != "" {
			e.addParts(f.line, e.id, &core.FieldError{Field: path, Problem: jobfield.ZeroProblem, Remedy: remedy})
		}
	}
}

// timesToUTC converts the job's times to UTC so that equal instants encode identically, whatever
// offset the file used.
func timesToUTC(job *core.Job) {
	fields := reflect.ValueOf(job).Elem()
	for i := range fields.NumField() {
		if t, ok := reflect.TypeAssert[*time.Time](fields.Field(i).Addr()); ok {
			*t = t.UTC()
		}
	}
}

// An entry holds the state for decoding one job.
type entry struct {
	*decoder

	node    *node
	id      string
	wrong   map[string]bool // paths of fields that failed to decode or appear to be misspelled
	notAJob bool            // the object appears to be a misspelled "jobs" list, not a job
}

// fields returns a copy of n that has only the valid fields, and reports the invalid ones. prefix
// is the path of n, such as "" or "retry.".
func (e *entry) fields(n *node, s *schema, prefix string) *node {
	good := &node{kind: kindObject, line: n.line}
	for _, f := range n.fields {
		if e.full() {
			break
		}
		path := prefix + f.name
		t, known := s.types[f.name]
		if !known {
			e.unknown(f, s, prefix)
			continue
		}
		if f.value.kind == kindNull && !f.value.broken { // null is equivalent to omitting the field
			continue
		}
		if sub := s.subs[f.name]; sub != nil && f.value.kind == kindObject {
			f.value = e.fields(f.value, sub, path+".")
			good.fields = append(good.fields, f)
			continue
		}
		if f.value.broken { // the parser has already reported the error
			e.wrong[path] = true
			continue
		}
		if path == scheduleField && f.value.kind == kindList && !e.checkScheduleList(f.value) {
			e.wrong[path] = true
			continue
		}
		f.value = normalizeField(f, t)
		if err := tryField(f, prefix); err != nil {
			e.wrong[path] = true
			e.report(path, f.value, t, s.subs[f.name], err)
			continue
		}
		good.fields = append(good.fields, f)
	}
	return good
}

// unknown reports an unknown field and suggests the closest known name. If the object has only that
// one field, "jobs" is also a candidate.
func (e *entry) unknown(f field, s *schema, prefix string) {
	near := nearest(f.name, s.names)
	if prefix == "" && len(e.node.fields) == 1 && nearest(f.name, []string{"jobs"}) != "" {
		near, e.notAJob = "jobs", true
	}
	bad := &core.FieldError{Field: strings.TrimSuffix(prefix, "."), Problem: fmt.Sprintf("unknown field %q", shorten(f.name))}
	if near == "" {
		bad.Remedy = "the fields are " + strings.Join(s.names, ", ")
	} else {
		e.wrong[prefix+near] = true
		bad.Remedy = fmt.Sprintf("did you mean %q?", near)
	}
	e.addParts(f.line, e.id, bad)
}

// report records why a field failed to decode. For a map of strings, such as labels, it reports
// each non-string value separately.
func (e *entry) report(path string, v *node, t reflect.Type, sub *schema, err error) {
	some := false
	for _, f := range v.fields {
		if t.Kind() == reflect.Map && f.value.kind != kindText {
			e.addParts(f.value.line, e.id, &core.FieldError{Field: path + "." + f.name, Problem: "the value must be text, not " + f.value.describe(), Remedy: quote(f.value)})
			some = true
		}
	}
	if !some {
		e.addParts(v.line, e.id, explain(path, v, t, sub, err))
	}
}

// tryField decodes a single field into an empty job and returns any error.
func tryField(f field, prefix string) error {
	object := &node{kind: kindObject, fields: []field{f}}
	if prefix != "" {
		object = &node{kind: kindObject, fields: []field{{name: strings.TrimSuffix(prefix, "."), value: object}}}
	}
	var probe core.Job
	return json.Unmarshal(object.json(), &probe)
}

// explain converts a decoding error from encoding/json or core to a message that uses the job
// file's field names and syntax.
func explain(path string, v *node, t reflect.Type, sub *schema, err error) *core.FieldError {
	bad := &core.FieldError{Field: path, Problem: "the value cannot be " + v.describe()}
	if wrong, ok := errors.AsType[*core.FieldError](err); ok {
		bad.Problem, bad.Remedy = wrong.Problem, wrong.Remedy
		return bad
	}
	if sub != nil {
		bad.Remedy = fmt.Sprintf("write %s: %s", path, sub.example(path, v))
		return bad
	}
	if t == reflect.TypeFor[time.Time]() && v.kind == kindText {
		_, err := timetext.Reader{}.Time(v.text)
		if wrong, ok := errors.AsType[*timetext.Error](err); ok {
			bad.Problem, bad.Remedy = wrong.Problem, wrong.Remedy
			return bad
		}
	}
	if t.Kind() == reflect.String {
		bad.Remedy = quote(v)
		return bad
	}
	bad.Remedy = "write " + expectedSyntax(t)
	return bad
}

func quote(v *node) string {
	if v.kind == kindNumber || v.kind == kindBool {
		return fmt.Sprintf("quote it: %q", cmp.Or(v.written, v.text))
	}
	return "write text"
}

// validate reports the job's validation errors, except for fields that have already been reported.
func (e *entry) validate(job core.Job) {
	if e.notAJob || e.node.incomplete {
		return
	}
	kept := job
	kept.Schedule = job.Schedule.Kept()
	if bad := job.Schedule.Err(); bad != nil && kept.Schedule != job.Schedule && !e.wrong[scheduleField] {
		if e.read.Lapsed == nil {
			e.read.Lapsed = make(map[string]error)
		}
		e.read.Lapsed[job.ID] = &Error{File: e.problems.file, Line: e.lineOf(scheduleField), Job: shorten(e.id), Problem: bad.Error()}
	}
	for _, err := range unjoin(kept.Validate()) {
		wrong, ok := errors.AsType[*core.FieldError](err)
		if !ok {
			e.add(e.node.line, e.id, "%v", err)
			continue
		}
		if !e.wrong[wrong.Field] {
			e.addParts(e.lineOf(wrong.Field), e.id, wrong)
		}
	}
}

// unjoin returns the individual errors that errors.Join combined into err.
func unjoin(err error) []error {
	if err == nil {
		return nil
	}
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}
	return joined.Unwrap()
}

// lineOf returns the line of the field at a path such as "retry.max". If the field is missing, it
// returns the line of the enclosing object.
func (e *entry) lineOf(path string) int { return cmp.Or(e.node.lineOf(path), e.node.line) }

// lineOf returns the line of the innermost field or list item on a path, or 0 if n has none.
func (n *node) lineOf(path string) int {
	top, rest, _ := strings.Cut(path, ".")
	if i, err := strconv.Atoi(top); err == nil && i >= 0 && i < len(n.items) {
		return cmp.Or(n.items[i].lineOf(rest), n.items[i].line)
	}
	line := 0
	for _, f := range n.fields {
		switch f.name {
		case path: // the name of a label may have dots
			return f.line
		case top:
			line = cmp.Or(f.value.lineOf(rest), f.line)
		}
	}
	return line
}

// checkUniqueID reports an error if an earlier job in the file has the same ID.
func (e *entry) checkUniqueID(id string) {
	if id == "" || e.checksID != nil && !e.checksID(id) {
		return
	}
	if first, ok := e.idLines[id]; ok {
		e.add(e.lineOf("id"), id, "id: already used by the job on line %d; give each job a unique id", first)
		return
	}
	e.idLines[id] = e.lineOf("id")
}
