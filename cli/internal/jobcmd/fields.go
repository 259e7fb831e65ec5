package jobcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/textutil"
	"github.com/belfry-io/belfry/jobfile"
)

// A fieldChange is a field that differs between two definitions. A nil value means the default.
type fieldChange struct {
	Field string          `json:"field"` // name in job files, such as "retry.max" or "labels.team"
	Old   json.RawMessage `json:"old,omitempty"`
	New   json.RawMessage `json:"new,omitempty"`
}

// changesOf returns the fields that differ between two definitions.
func changesOf(old, job *core.Job) ([]fieldChange, error) {
	diff, err := jobfile.Diff([]core.Job{*old}, []core.Job{*job})
	if err != nil {
		return nil, err
	}
	before, err := fieldsOf(old)
	if err != nil {
		return nil, err
	}
	after, err := fieldsOf(job)
	if err != nil {
		return nil, err
	}
	var list []fieldChange
	for _, name := range diff[0].Fields {
		list = append(list, fieldChange{name, before[name], after[name]})
	}
	return list, nil
}

// fieldsOf returns the fields of a job that differ from their defaults, by their names in job files.
func fieldsOf(job *core.Job) (map[string]json.RawMessage, error) {
	fields := map[string]json.RawMessage{}
	data, err := json.Marshal(job)
	if err != nil {
		return nil, fmt.Errorf("encode job %s: %w", job.ID, err)
	}
	var top map[string]json.RawMessage
	if err := json.Unmarshal(data, &top); err != nil {
		return nil, fmt.Errorf("cannot decode the fields of job %s: %w", job.ID, err)
	}
	for name, value := range top {
		var parts map[string]json.RawMessage
		if name == "payload" || json.Unmarshal(value, &parts) != nil {
			fields[name] = value
			continue
		}
		for part, v := range parts {
			fields[name+"."+part] = v
		}
	}
	return fields, nil
}

func fieldRows(w io.Writer, fields []fieldChange) {
	for _, f := range fields {
		output.Row(w, "  "+f.Field, formatValue(f.Old)+" -> "+formatValue(f.New))
	}
}

// formatValue formats a field's value for display, truncating long JSON.
func formatValue(value json.RawMessage) string {
	const most = 60
	var text string
	switch {
	case value == nil:
		return "(default)"
	case json.Unmarshal(value, &text) == nil:
		return text
	case len(value) > most:
		return fmt.Sprintf("%s (%d bytes)", textutil.Excerpt(string(value), most), len(value))
	}
	return string(value)
}

// policies lists the job's non-default policy fields, using their names in job files.
func policies(job *core.Job) (string, error) {
	fields, err := fieldsOf(job)
	if err != nil {
		return "", err
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		switch top, _, _ := strings.Cut(name, "."); top {
		case "id", "handler", "payload", "schedule", "queue", "labels", "days_off", "every_pod", "requires",
			"description", "runbook", "params": // these have rows of their own
		default:
			list = append(list, name+" "+formatValue(fields[name]))
		}
	}
	if list == nil {
		return "all default", nil
	}
	return strings.Join(list, ", "), nil
}
