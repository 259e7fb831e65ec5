package core

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"time"

	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/internal/base/jobfield"
)

type plainTask Task

// MarshalJSON encodes the task with durations as strings such as "1m30s".
func (t Task) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		plainTask
		Timeout   format.DurationText `json:"timeout,omitempty"`
		Retention format.DurationText `json:"retention,omitempty"`
		Debounce  format.DurationText `json:"debounce,omitempty"`
		MaxDelay  format.DurationText `json:"max_delay,omitempty"`
	}{
		plainTask: plainTask(t),
		Timeout:   format.DurationText(t.Timeout),
		Retention: format.DurationText(t.Retention),
		Debounce:  format.DurationText(t.Debounce),
		MaxDelay:  format.DurationText(t.MaxDelay),
	})
}

// UnmarshalJSON decodes the format written by MarshalJSON. It does not validate the task.
//
// Only an omitted or null field selects a default. A retry.max or retry.jitter of 0 means none, and a
// retry.delay, retry.cap, retention, max_delay or group's limit of zero is an error.
func (t *Task) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(b, t)
}

// UnmarshalJSONFrom is like [Task.UnmarshalJSON], and applies the decoder's options.
func (t *Task) UnmarshalJSONFrom(dec *jsontext.Decoder) error {
	var v struct {
		plainTask
		GroupLimit *int                `json:"group_limit"`
		Retry      writtenRetry        `json:"retry"`
		Timeout    format.DurationText `json:"timeout"`
		Retention  nonzeroDuration     `json:"retention"`
		Debounce   format.DurationText `json:"debounce"`
		MaxDelay   nonzeroDuration     `json:"max_delay"`
	}
	if err := jsonv2.UnmarshalDecode(dec, &v); err != nil {
		return err
	}
	*t = Task(v.plainTask)
	if v.GroupLimit != nil {
		t.GroupLimit = *v.GroupLimit
		if t.GroupLimit == 0 && t.Group != "" {
			return &jsonv2.SemanticError{
				JSONPointer: dec.StackPointer().AppendToken("group_limit"),
				Err:         &FieldError{Field: "group_limit", Problem: "the limit is zero", Remedy: "use a positive limit, or omit the field for the default"},
			}
		}
	}
	t.Retry = Retry{
		Max:    valueOrNone(v.Retry.Max, NoTaskRetries),
		Delay:  time.Duration(v.Retry.Delay),
		Cap:    time.Duration(v.Retry.Cap),
		Jitter: valueOrNone(v.Retry.Jitter, jobfield.NoJitter),
	}
	t.Timeout = time.Duration(v.Timeout)
	t.Retention = time.Duration(v.Retention)
	t.Debounce = time.Duration(v.Debounce)
	t.MaxDelay = time.Duration(v.MaxDelay)
	return nil
}

// A writtenRetry is a task's retry policy in JSON, where 0 differs from an omitted field.
type writtenRetry struct {
	Max    *int            `json:"max"`
	Delay  nonzeroDuration `json:"delay"`
	Cap    nonzeroDuration `json:"cap"`
	Jitter *float64        `json:"jitter"`
}

// valueOrNone converts an optional number to a field whose zero value selects a default.
func valueOrNone[T int | float64](written *T, none T) T {
	switch {
	case written == nil:
		return 0
	case *written == 0:
		return none
	}
	return *written
}

// A nonzeroDuration is a duration that cannot be zero, because that would select a default.
type nonzeroDuration time.Duration

// UnmarshalText implements [encoding.TextUnmarshaler].
func (d *nonzeroDuration) UnmarshalText(b []byte) error {
	if err := (*format.DurationText)(d).UnmarshalText(b); err != nil {
		return err
	}
	if *d == 0 {
		return &FieldError{Field: "duration", Problem: "the duration is zero", Remedy: "use a positive duration, or omit the field for the default"}
	}
	return nil
}
