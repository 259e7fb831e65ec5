package jobdef

import (
	"errors"
	"strings"
)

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

// hide changes the stored form so that no version runs it that lacks one of its features. Each
// version sees through the means that were made for its predecessors, so they add up.
//
// Old clients can still write the job's state. For example, their resume command sets the cursor
// without regard to excluded dates.
func (v *specJSON) hide(spec *Spec) {
	oldest := spec.oldestGeneration()
	if oldest > version4 {
		v.listNeeds(spec)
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
		v.hideFromOldPods()
	}
	if oldest > version1 {
		v.hideFromOldPods()
	}
}

// newerJSON holds the real handler of a definition that is hidden from older pods.
type newerJSON struct {
	Handler string     `json:"handler,omitempty"`
	Newer   *newerJSON `json:"newer,omitempty"` // a second level, which version 0.2.0 does not read
}

// hideFromOldPods replaces the handler with a placeholder, so that version 0.1.0 does not run the
// job. A second call also hides the job from version 0.2.0.
func (v *specJSON) hideFromOldPods() {
	v.Newer = &newerJSON{Handler: v.Handler, Newer: v.Newer}
	v.Handler = newerHandler
}

var errFieldsLost = errors.New("the job lost some fields when it was saved by an older belfry version that does not support them; " +
	"save the job's full definition again")

// unhide restores the handler that hideFromOldPods replaced. It fails if an older version has
// rewritten the definition and dropped the real handler.
func (v *specJSON) unhide() error {
	for level := v.Newer; level != nil; level = level.Newer {
		v.Handler = level.Handler
	}
	v.Handler = strings.TrimSuffix(v.Handler, newerSuffix)
	if v.Handler == newerHandler {
		return errFieldsLost
	}
	return nil
}
