package jobdef

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/errs"
)

// A generation stands for the versions of belfry that support the same features.
type generation int

const (
	version1 generation = iota // 0.1.0
	version2
	version3
	version4
	listing // all later versions, which check the list of features in a definition
)

// A feature is a part of a definition that some versions would ignore or reject.
type feature struct {
	name     string // part of the stored format; lowercase letters and hyphens
	since    generation
	handler  string // the only handler to which the feature applies; "" for all
	timing   bool   // version 0.1.0 would misread the schedule; see hideTiming
	jobsOnly bool   // no enqueued task can use the feature
	used     func(*Job) bool
}

// features decides which versions may run a definition (R12). It is ordered from new to old. Add a
// line for each new value or payload field that affects whether, when, where or how a job runs. A new
// field of the job itself names its feature in package jobfield.
//
//nolint:gochecknoglobals // constant table
var features = withFieldFeatures([]feature{
	{name: "interval-zone", since: listing, jobsOnly: true, used: func(j *Job) bool { return j.Schedule.IntervalDependsOnZone() }},

	{name: "http-secrets-in", since: listing, handler: httpHandler, used: payloadHas("secrets_in")},
	{name: "exec-secrets-in", since: listing, handler: execHandler, used: payloadHas("secrets_in")},

	// Only stored definitions use these two; see secrets.go.
	{name: "literal-body", since: listing, handler: httpHandler, used: payloadHas("literal_body")},
	{name: "literal-stdin", since: listing, handler: execHandler, used: payloadHas("literal_stdin")},

	{name: "no-retry-jitter", since: listing, used: func(j *Job) bool { return j.Retry.Jitter == noRetryJitter }},

	{name: "union", since: version4, timing: true, used: func(j *Job) bool { return j.Schedule.IsUnion() }},
	{name: "after-completion", since: version4, timing: true, used: (*Job).AfterCompletion},
	{name: "join", since: version4, timing: true, used: func(j *Job) bool { return len(j.Requires) > 0 }},
	{name: "ordered", since: version4, used: func(j *Job) bool { return j.Ordered }},
	{name: "deadline", since: version4, used: func(j *Job) bool { return !j.Deadline.IsZero() }},

	{name: "parking", since: version3, used: (*Job).MayPark},
	{name: "http-options", since: version3, handler: httpHandler, used: (*Job).hasHTTPOptions},

	{name: "group", since: version2, used: func(j *Job) bool { return j.Group != "" }},
	{name: "calendars", since: version2, used: func(j *Job) bool { return len(j.DaysOff) > 0 }},
	{name: "every-pod", since: version2, used: func(j *Job) bool { return j.EveryPod != "" }},
	{name: "downstream", since: version2, used: (*Job).HasDownstream},
	{name: "http-secrets", since: version2, handler: httpHandler, used: payloadHas("secrets")},
	{name: "exec-secrets", since: version2, handler: execHandler, used: payloadHas("secrets")},
})

// These built-in handlers have gained payload fields over time.
const (
	httpHandler = "http"
	execHandler = "exec"
)

func payloadHas(field string) func(*Job) bool {
	return func(j *Job) bool { return j.Payload.hasField(field) }
}

func (j *Job) hasHTTPOptions() bool {
	return j.Payload.hasField("follow_redirects") || j.Payload.hasField("expect_status")
}

func (f *feature) appliesTo(handler string) bool { return f.handler == "" || f.handler == handler }

func (f *feature) appliesToTasksOf(handler string) bool { return !f.jobsOnly && f.appliesTo(handler) }

func (f *feature) usedBy(j *Job) bool { return f.appliesTo(j.HandlerName()) && f.used(j) }

// listedFeatures returns the features that definitions and heartbeats name. The older ones need no
// entry, because every version that reads such a list has them.
func listedFeatures() []feature {
	return features[:slices.IndexFunc(features, func(f feature) bool { return f.since != listing })]
}

// SupportedFeatures returns the names of this build's listed features.
func SupportedFeatures() (names []string) {
	for _, f := range listedFeatures() {
		names = append(names, f.name)
	}
	return names
}

// Features returns the sorted names of the listed features that the job uses. For an upgraded payload,
// the stored form counts, because that is what other pods read.
func (j *Job) Features() (names []string) {
	if old := j.Payload.stored; old != nil {
		j = new(*j)
		j.Payload = *old
	}
	for _, f := range listedFeatures() {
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

// oldestGeneration returns the first generation that may run the definition.
func (s *Spec) oldestGeneration() generation {
	if len(s.Needs) > 0 {
		return listing
	}
	for _, f := range features {
		if f.since != listing && f.usedBy(&s.Job) {
			return f.since
		}
	}
	return version1
}

// NeedsLanePod reports whether the definition uses a feature that version 0.3.0 lacks.
func (s *Spec) NeedsLanePod() bool { return s.oldestGeneration() > version3 }

// needsNewerTiming reports whether an older version would start the job at the wrong times.
func (j *Job) needsNewerTiming() bool {
	return slices.ContainsFunc(features, func(f feature) bool { return f.timing && f.usedBy(j) })
}
