package jobdef

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/schedule"
)

// This file has the disguises that hide a stored definition from older pods (R12). The encoder calls
// hide and the decoder calls reveal, so a Spec always has its real handler, schedule and dates.

// hide changes the stored form so that no version runs it that lacks one of its features. Each
// version sees through the means that were made for its predecessors, so they add up.
//
// Old clients can still write the job's state. For example, their resume command sets the cursor
// without regard to excluded dates.
func (v *specJSON) hide(spec *Spec) {
	oldest := spec.oldestGeneration()
	if oldest > version4 {
		v.hideNeeds(spec)
	}
	if spec.needsNewerTiming() {
		v.hideTiming()
	}
	if oldest > version3 {
		v.Handler += newerSuffix
	}
	if spec.Handler == "" && spec.Enqueued() {
		return // the remainder of a deleted or discarded task cannot run
	}
	if oldest > version2 {
		v.hideHandler()
	}
	if oldest > version1 {
		v.hideHandler()
	}
}

// reveal undoes hide. It fails if an older version has rewritten the definition and dropped fields.
func (v *specJSON) reveal() error {
	if v.Timing != nil {
		v.Schedule = v.Timing.Schedule
		v.ExcludedDates = v.Timing.ExcludedDates
	}
	var lost error
	v.Handler = revealHandler(v.Handler, v.Newer)
	if v.Handler == newerHandler {
		lost = errFieldsLost
	}
	return errors.Join(lost, v.revealNeeds())
}

var errFieldsLost = errors.New("the job lost some fields when it was saved by an older belfry version that does not support them; " +
	"save the job's full definition again")

// Version 0.1.0 ignores definition fields that it does not know. It would, for example, run a job
// in a concurrency group without enforcing the group's limit. However, a pod claims only jobs whose
// handler it has. A definition that old pods must not run is therefore stored with a placeholder
// handler that they lack, and the real handler is stored in another field. Old clients can still
// list, pause and delete the job.

// newerHandler is the placeholder handler that hides a job from older pods. Current pods advertise
// this handler, so that version 0.1.0 does not warn that no pod serves the job.
const newerHandler = "newer pods only"

// newerSuffix hides a job or task from version 0.3.0, which reads every level of newerJSON. It is
// appended to the real handler and makes the name invalid, so an export with it cannot be imported.
const newerSuffix = ", " + newerHandler

// newerJSON holds the real handler of a definition that is hidden from older pods.
type newerJSON struct {
	Handler string     `json:"handler,omitempty"`
	Newer   *newerJSON `json:"newer,omitempty"` // a second level, which version 0.2.0 does not read
}

// hideHandler replaces the handler with a placeholder, so that version 0.1.0 does not run the
// job. A second call also hides the job from version 0.2.0.
func (v *specJSON) hideHandler() {
	v.Newer = &newerJSON{Handler: v.Handler, Newer: v.Newer}
	v.Handler = newerHandler
}

// revealHandler returns the handler without the placeholders and the suffix. It stays qualified.
func revealHandler(handler string, newer *newerJSON) string {
	for level := newer; level != nil; level = level.Newer {
		handler = level.Handler
	}
	return strings.TrimSuffix(handler, newerSuffix)
}

// A placeholder handler keeps an older pod from running a job, but not from changing its state.
// Pods of versions 0.2.0 and 0.3.0 would still queue a run for each upstream job of a join, and move
// the cursor while they deliver an outbox. They do leave a job alone if they cannot decode it.
// Version 0.1.0 does neither of those things, but cannot list any jobs if it cannot decode one.
//
// A job with a union, an "after completion" schedule or a join is therefore stored with an invalid
// excluded date, a field that only version 0.1.0 ignores. Its real schedule and excluded dates are
// stored in another field. The handler's name gets newerSuffix, which makes the name invalid, so that
// an older command's export of the placeholder schedule cannot be imported.

// timingJSON holds the fields that hideTiming has replaced.
type timingJSON struct {
	Schedule      schedule.Schedule `json:"schedule"`
	ExcludedDates []string          `json:"off,omitempty"`
}

// placeholderOffset is the time within each second at which the placeholder schedule fires. A job
// that version 0.1.0 resumes is therefore soon due, and a current pod can recognize the wrong cursor.
const placeholderOffset = 777 * clock.Millisecond

// FiresAsPlaceholder reports whether version 0.1.0 would take t for a fire time of the job, because
// it sees a placeholder instead of the real schedule.
func (j *Job) FiresAsPlaceholder(t clock.Micros) bool {
	return t%clock.Second == placeholderOffset && j.needsNewerTiming()
}

// hideTiming replaces the schedule and the excluded dates with placeholders.
func (v *specJSON) hideTiming() {
	v.Timing = &timingJSON{Schedule: v.Schedule, ExcludedDates: v.ExcludedDates}
	v.ExcludedDates = []string{newerHandler}
	if len(v.Requires) == 0 {
		v.Schedule = schedule.Every(time.Second).From(placeholderOffset.Time())
	}
}

// revealScheduleText returns the text of the real schedule, for a definition that cannot be decoded.
func revealScheduleText(fields map[string]json.RawMessage) string {
	var stored struct {
		Schedule string `json:"schedule"`
	}
	_ = json.Unmarshal(fields["schedule"], &stored.Schedule)
	_ = json.Unmarshal(fields["timing"], &stored) // if the field exists, the other schedule is a placeholder
	return stored.Schedule
}

// Version 0.4.0 and earlier ignore the list of features, so every definition that has a list is
// hidden from them in the same way. Its handler is qualified, so they neither run nor edit it. Its
// excluded dates are invalid, so they cannot decode it and leave its state alone. Both texts name
// the features, because those versions quote them to the user.

// hideNeeds stores the features that spec needs, and hides it from the versions that ignore them.
func (v *specJSON) hideNeeds(spec *Spec) {
	v.Needs = spec.Needs
	v.Handler = qualify(v.Handler, spec.Needs...)
	if spec.WaitsInLane() && spec.GroupWidth() == 1 {
		return // version 0.4.0 would let the group's later tasks pass a task that it cannot decode
	}
	v.HiddenDates = v.ExcludedDates
	v.ExcludedDates = []string{"needs " + strings.Join(spec.Needs, " ")}
}

// revealNeeds restores the fields that hideNeeds replaced.
func (v *specJSON) revealNeeds() error {
	handler, needs := SplitHandler(v.Handler)
	v.Handler = handler
	switch {
	case len(v.Needs) > 0:
		v.ExcludedDates = v.HiddenDates
	case len(needs) > 0: // an older version has rewritten the definition
		if err := CheckFeatures(needs); err != nil {
			return err
		}
		v.Needs = needs
		if job := v.job(); !slices.Equal(job.Features(), needs) {
			return errFieldsLost
		}
	}
	return nil
}
