package taskcmd

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/handlers"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/jobfield"
	"github.com/belfry-io/belfry/internal/base/timetext"
	"github.com/belfry-io/belfry/internal/strictjson"
)

const objectRemedy = `write one JSON object for each task, such as {"handler": "email", "payload": {"user": 42}}`

// taskDefaults holds the fields that the command line sets for all tasks of a file.
type taskDefaults struct {
	members map[string]json.RawMessage
	payload core.Payload
	now     time.Time // the base of times such as "+2h"

	timeFields []string
}

func newTaskDefaults(flags core.Task) (*taskDefaults, error) {
	d := &taskDefaults{payload: flags.Payload, now: time.Now().Truncate(time.Millisecond)}
	for _, f := range jobfield.All(jobfield.Tasks) {
		if _, isTime := f.In(&flags).(*time.Time); isTime {
			d.timeFields = append(d.timeFields, f.Name)
		}
	}
	flags.Payload = core.Payload{} // the tasks share it, instead of decoding a copy each
	data, err := json.Marshal(flags)
	return d, errors.Join(err, json.Unmarshal(data, &d.members))
}

// isOmitted reports whether a member is missing or null. Exports write null for an empty column.
func isOmitted(value json.RawMessage) bool { return value == nil || string(value) == "null" }

// zeroFraction matches a number such as 3.0, which exports write in an integer column that has nulls.
var zeroFraction = regexp.MustCompile(`^(-?\d+)\.0+$`)

// merge returns an object with the given members, and the defaults of the omitted members. It merges
// retry and labels in the same way, because their members have separate flags.
func merge(defaults, members map[string]json.RawMessage) map[string]any {
	merged := make(map[string]any, len(defaults)+len(members))
	for name, value := range defaults {
		merged[name] = value
	}
	for name, value := range members {
		if name != "payload" {
			value = zeroFraction.ReplaceAll(value, []byte("$1"))
		}
		if !isOmitted(value) || merged[name] == nil { // keeps an unknown name for the decoder to reject
			merged[name] = value
		}
	}
	if retry := membersOf(members["retry"]); retry != nil {
		merged["retry"] = merge(membersOf(defaults["retry"]), retry)
	}
	if labels := membersOf(members["labels"]); labels != nil {
		maps.DeleteFunc(labels, func(_ string, value json.RawMessage) bool { return isOmitted(value) })
		merged["labels"] = merge(membersOf(defaults["labels"]), labels)
	}
	return merged
}

// membersOf returns the members of a JSON object, or nil for any other value.
func membersOf(value json.RawMessage) (members map[string]json.RawMessage) {
	if value == nil || strictjson.Decode(value, &members) != nil {
		return nil
	}
	return members
}

// decodeTask decodes and checks one task.
func (d *taskDefaults) decodeTask(value json.RawMessage) (task core.Task, _ error) {
	if value.Kind() != '{' {
		return task, errors.New("the value is not an object; " + objectRemedy)
	}
	var members map[string]json.RawMessage
	if err := strictjson.Decode(value, &members); err != nil {
		return task, err
	}
	if string(members["id"]) == `""` { // an empty variable must not silently disable deduplication
		return task, errors.New("id: the ID is empty; give an ID, or omit the field")
	}
	for _, name := range d.timeFields {
		if err := d.normalizeTime(members, name); err != nil {
			return task, err
		}
	}
	data, err := jsonv2.Marshal(merge(d.members, members), json.DefaultOptionsV1(), jsontext.EscapeForHTML(false)) // keeps the text of the payload
	if err != nil {
		return task, fmt.Errorf("apply the defaults: %w", err)
	}
	if err := strictjson.DecodeTask(data, &task); err != nil {
		return task, withFieldNames(err)
	}
	if isOmitted(members["payload"]) {
		task.Payload = d.payload
	}
	if task.Handler == "" {
		return task, errors.New("handler: the name is missing; add the field, or give HANDLER on the command line")
	}
	err = checkPayload(&task)
	return task, err
}

// normalizeTime rewrites a member in RFC 3339 format, so that a file accepts the same times as the flags.
func (d *taskDefaults) normalizeTime(members map[string]json.RawMessage, name string) error {
	value := members[name]
	if isOmitted(value) {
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
	return handlers.Check(new(task.Job()))
}

// withFieldNames lists the fields of a task if err is about an unknown field.
func withFieldNames(err error) error {
	e, ok := errors.AsType[*strictjson.Error](err)
	if !ok || !e.Unknown {
		return err
	}
	var names []string
	for _, f := range jobfield.All(jobfield.Tasks) {
		names = append(names, f.Name)
	}
	return fmt.Errorf("%q is not a field of a task; use one of %s, and put the handler's data in payload", e.Field, strings.Join(names, ", "))
}
