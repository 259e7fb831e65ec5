package taskcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/timetext"
)

// A taskFile holds the tasks of --file.
type taskFile struct {
	name  string
	tasks []core.Task
	lines []int // the line on which each task starts
}

// maxLineErrors is the number of lines whose errors a command reports.
const maxLineErrors = 10

// lineErrors collects the errors of the first few lines of a file, and counts the others.
type lineErrors struct {
	file  string
	first []error
	count int
}

func (e *lineErrors) add(line int, err error) {
	if e.count++; e.count <= maxLineErrors {
		e.first = append(e.first, fmt.Errorf("%s, line %d: %w", e.file, line, err))
	}
}

func (e *lineErrors) err() error {
	if e.count > maxLineErrors {
		return errors.Join(errors.Join(e.first...), fmt.Errorf("and %d more", e.count-maxLineErrors))
	}
	return errors.Join(e.first...)
}

const objectRemedy = `write one JSON object for each task, such as {"handler": "email", "payload": {"user": 42}}`

// parseTaskFile reads a sequence of JSON objects, or one array of them. An object may span several lines, as
// in the output of jq. Each of its members replaces that field of defaults.
func parseTaskFile(name string, text []byte, defaults *core.Task) (*taskFile, error) {
	base := taskDefaults{payload: defaults.Payload, now: time.Now().Truncate(time.Millisecond)}
	data, err := json.Marshal(defaults)
	if err := errors.Join(err, json.Unmarshal(data, &base.members)); err != nil {
		return nil, err
	}
	f, errs := &taskFile{name: name}, lineErrors{file: name}
	d, line, counted := json.NewDecoder(bytes.NewReader(text)), 1, 0
	// nextLine returns the line on which the next value starts.
	nextLine := func() int {
		start := len(text) - len(bytes.TrimLeft(text[d.InputOffset():], ", \t\n"))
		line, counted = line+bytes.Count(text[counted:start], []byte("\n")), start
		return line
	}
	array := bytes.HasPrefix(bytes.TrimSpace(text), []byte("["))
	if array {
		_, _ = d.Token() // the bracket
	}
	for d.More() {
		start := nextLine()
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			errs.add(start, fmt.Errorf("invalid JSON: %w; %s", err, objectRemedy))
			return nil, errs.err()
		}
		task, err := base.decodeTask(value)
		if err != nil {
			errs.add(start, err)
		}
		f.tasks, f.lines = append(f.tasks, task), append(f.lines, start)
	}
	if array {
		if _, err := d.Token(); err != nil {
			errs.add(nextLine(), errors.New(`the array does not end, so the file may be incomplete; add the missing tasks and "]"`))
			return nil, errs.err()
		}
	}
	end := nextLine()
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		errs.add(end, errors.New("unexpected text after the tasks; "+objectRemedy))
	}
	return f, errs.err()
}

// taskDefaults holds the fields that the command line sets for all tasks of a file.
type taskDefaults struct {
	members map[string]json.RawMessage
	payload core.Payload
	now     time.Time // the base of times such as "+2h"
}

// decodeTask decodes and checks one task.
func (d *taskDefaults) decodeTask(value json.RawMessage) (task core.Task, _ error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &members) != nil || members == nil {
		return task, errors.New("the value is not an object; " + objectRemedy)
	}
	if err := checkNames(members, reflect.TypeFor[core.Task](), ""); err != nil {
		return task, err
	}
	if string(members["id"]) == `""` { // an empty variable must not silently disable deduplication
		return task, errors.New("id: the ID is empty; give an ID, or omit the field")
	}
	if err := errors.Join(d.normalizeTime(members, "at"), d.normalizeTime(members, "deadline")); err != nil {
		return task, err
	}
	merged := maps.Clone(d.members)
	maps.Copy(merged, members)
	var data bytes.Buffer
	e := json.NewEncoder(&data)
	e.SetEscapeHTML(false) // keeps the text of the payload
	if err := e.Encode(merged); err != nil {
		return task, fmt.Errorf("apply the defaults: %w", err)
	}
	if json.Unmarshal(data.Bytes(), &task) != nil {
		return task, invalidMember(members)
	}
	if members["payload"] == nil {
		task.Payload = d.payload
	}
	if task.Handler == "" {
		return task, errors.New("handler: the name is missing; add the field, or give HANDLER on the command line")
	}
	err := checkPayload(&task)
	return task, err
}

// normalizeTime rewrites a member in RFC 3339 format, so that a file accepts the same times as the flags.
func (d *taskDefaults) normalizeTime(members map[string]json.RawMessage, name string) error {
	value := members[name]
	if value == nil || string(value) == "null" {
		return nil
	}
	var text string
	if json.Unmarshal(value, &text) != nil {
		return fmt.Errorf(`%s: the time is not a string; use a value such as "2026-01-02T03:04:05Z"`, name)
	}
	t, err := timetext.Reader{Now: d.now}.Time(text)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	members[name] = strconv.AppendQuote(nil, t.UTC().Format(time.RFC3339Nano))
	return nil
}

// checkPayload validates the payload of a built-in handler.
func checkPayload(task *core.Task) error {
	return handlers.Check(&core.Job{Handler: task.Handler, Payload: task.Payload, Timeout: task.Timeout})
}

// checkNames rejects a member that is not a JSON field of the struct type t. A json.Decoder cannot do that
// for a type that has its own UnmarshalJSON method.
func checkNames(members map[string]json.RawMessage, t reflect.Type, prefix string) error {
	names := make([]string, t.NumField())
	for i := range names {
		names[i], _, _ = strings.Cut(t.Field(i).Tag.Get("json"), ",")
	}
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if !slices.Contains(names, name) {
			return fmt.Errorf("%q is not a field of a task; use one of %s, and put the handler's data in payload", prefix+name, strings.Join(names, ", "))
		}
	}
	var retry map[string]json.RawMessage
	_ = json.Unmarshal(members["retry"], &retry) // decodeTask reports a wrong type
	if len(retry) == 0 {
		return nil
	}
	return checkNames(retry, reflect.TypeFor[core.Retry](), "retry.")
}

// invalidMember names the member that a task cannot decode, which the errors of package json often omit.
func invalidMember(members map[string]json.RawMessage) error {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		err := json.Unmarshal(fmt.Appendf(nil, "{%q:%s}", name, members[name]), new(core.Task))
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return fmt.Errorf("%s: this field does not accept a JSON %s; %s", name, wrong.Value, typeRemedy(wrong.Type))
		}
		if wrong, ok := errors.AsType[*core.FieldError](err); ok {
			return &core.FieldError{Field: name, Problem: wrong.Problem, Remedy: wrong.Remedy}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return errors.New("the task does not fit the defaults on the command line; remove the flags")
}

func typeRemedy(t reflect.Type) string {
	switch t.Kind() { //nolint:exhaustive // the other fields are strings in JSON
	case reflect.Int, reflect.Float64:
		return "use a number without quotes, such as 3"
	case reflect.Bool:
		return "use true or false"
	case reflect.Map, reflect.Struct:
		return "use an object"
	}
	return "use a string in quotes"
}
