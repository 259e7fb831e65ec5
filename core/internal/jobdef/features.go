package jobdef

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/errs"
)

// A feature is a part of a definition that some versions would ignore or reject.
type feature struct {
	name     string // part of the stored format; lowercase letters and hyphens
	handler  string // the only handler to which the feature applies; "" for all
	jobsOnly bool   // no enqueued task can use the feature
	used     func(*Job) bool
}

// features decides which versions may run a definition (R12). Add a line for each new value or payload
// field that affects whether, when, where or how a job runs. A new field of the job itself names its
// feature in package jobfield.
//
//nolint:gochecknoglobals // constant table
var features = withFieldFeatures([]feature{
	{name: "interval-zone", jobsOnly: true, used: func(j *Job) bool { return j.FireSchedule().IntervalDependsOnZone() }},

	{name: "http-secrets-in", handler: httpHandler, used: payloadHas("secrets_in")},
	{name: "exec-secrets-in", handler: execHandler, used: payloadHas("secrets_in")},

	// Only stored definitions use these two; see secrets.go.
	{name: "literal-body", handler: httpHandler, used: payloadHas("literal_body")},
	{name: "literal-stdin", handler: execHandler, used: payloadHas("literal_stdin")},

	{name: "no-retry-jitter", used: func(j *Job) bool { return j.Retry.Jitter == noRetryJitter }},
	{name: "deadline-on-failure", used: func(j *Job) bool { return !j.Deadline.IsZero() && len(j.OnFailure) > 0 }},
})

// These built-in handlers have gained payload fields over time.
const (
	httpHandler = "http"
	execHandler = "exec"
)

func payloadHas(field string) func(*Job) bool {
	return func(j *Job) bool { return j.content().HasField(field) }
}

func (f *feature) appliesTo(handler string) bool { return f.handler == "" || f.handler == handler }

func (f *feature) appliesToTasksOf(handler string) bool { return !f.jobsOnly && f.appliesTo(handler) }

func (f *feature) usedBy(j *Job) bool { return f.appliesTo(j.HandlerName()) && f.used(j) }

// SupportedFeatures returns the names of this build's features.
func SupportedFeatures() (names []string) {
	for _, f := range features {
		names = append(names, f.name)
	}
	return names
}

// Features returns the sorted names of the features that the job uses. For an upgraded payload,
// the stored form counts, because that is what other pods read.
func (j *Job) Features() (names []string) {
	if old := j.content().Stored; old != nil {
		j = new(*j)
		*j.content() = *old
	}
	for _, f := range features {
		if f.usedBy(j) {
			names = append(names, f.name)
		}
	}
	slices.Sort(names)
	return names
}

// MissingFeatures returns the needed features that are not among the supported ones.
func MissingFeatures(needed, supported []string) []string {
	return slices.DeleteFunc(slices.Clone(needed), func(name string) bool { return slices.Contains(supported, name) })
}

// CheckFeatures returns an [errs.ErrFormat] that names the needed features that this build lacks.
func CheckFeatures(needed []string) error {
	if len(needed) == 0 {
		return nil
	}
	if missing := MissingFeatures(needed, SupportedFeatures()); len(missing) > 0 {
		return fmt.Errorf("%w: this version lacks the feature %s; upgrade belfry", errs.ErrFormat, strings.Join(missing, " and "))
	}
	return nil
}
