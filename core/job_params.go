package core

import (
	"context"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/internal/base/requestkey"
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

	// Required rejects an empty value. Only a job with a [Manual] schedule can have a required
	// parameter without a default.
	Required bool `json:"required,omitempty"`
}

// Values of [Param.Type].
const (
	ParamText    = jobdef.ParamText    // must not start with "-", so that no program takes it for an option
	ParamInteger = jobdef.ParamInteger // a decimal int64 without leading zeros
	ParamBoolean = jobdef.ParamBoolean // "true" or "false"
	ParamDate    = jobdef.ParamDate    // in the format [time.DateOnly]
	ParamChoice  = jobdef.ParamChoice  // one of [Param.Choices]
)

// Allowed describes the values that the parameter accepts, for example "one of eu, us".
func (p Param) Allowed() string { return (*jobdef.Param)(&p).Allowed() }

// ParamValues holds the parameter values of one run. It is immutable, and unlike a map it keeps
// [Outcome] and [Event] comparable.
type ParamValues struct{ inner jobdef.Values }

// NewParamValues returns the given values without checking them, for example to construct a [Run] in
// a test.
func NewParamValues(values map[string]string) ParamValues {
	return ParamValues{jobdef.ValuesOf(values)}
}

// Get returns the value of a parameter, or "" if it has none.
func (v ParamValues) Get(name string) string { return v.inner.Map()[name] }

// Map returns a copy of the values by name. Pass it to [Scheduler.RunWithParams] to repeat a run.
func (v ParamValues) Map() map[string]string { return v.inner.Map() }

// IsZero reports whether there are no values.
func (v ParamValues) IsZero() bool { return v.inner == "" }

// String lists the values in the format `customer="C-7" days="3"`.
func (v ParamValues) String() string { return v.inner.String() }

// MarshalJSON encodes the values as an object of strings.
func (v ParamValues) MarshalJSON() ([]byte, error) { return v.inner.MarshalJSON() }

// UnmarshalJSON decodes an object of strings, numbers and booleans.
func (v *ParamValues) UnmarshalJSON(b []byte) error { return v.inner.UnmarshalJSON(b) }

// RunWithParams is like [Scheduler.RunNow], and needs the same role, but sets values for the job's
// parameters. The other parameters get their defaults. All attempts of the run receive the same values,
// which are also recorded in its outcome and in the audit log.
//
// A run with other values than the defaults does not stand in for the job's regular work. It therefore
// neither advances [Run.LastSuccess] nor discards the successes that a join has collected. See also [Work].
//
// RunWithParams returns a [*FieldError] for an unknown name, or one for each missing or invalid value.
func (s *Scheduler) RunWithParams(ctx context.Context, id string, values map[string]string) (Trigger, error) {
	req := newRequest("run", id, step.Event{Type: step.EventRunNow, Params: jobdef.ValuesOf(values)})
	req.key = requestkey.Of(ctx)
	err := s.request(ctx, req)
	return Trigger{Job: id, Fire: req.fire.Time()}, err
}
