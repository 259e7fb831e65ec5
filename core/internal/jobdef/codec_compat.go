package jobdef

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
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

// newerSuffix hides a task from version 0.3.0, which reads every level of newerJSON. It is appended
// to the real handler, whose name cannot contain it.
const newerSuffix = ", " + newerHandler

// needsNewerPod reports whether the job uses a feature that version 0.1.0 lacks. If you add a Job
// field that affects whether, when or where a job runs, check for it here.
//
// Old clients can still write the job's state. For example, their resume command sets the cursor
// without regard to excluded dates.
func (j *Job) needsNewerPod() bool {
	newerScheduling := j.Group != "" || len(j.DaysOff) > 0 || j.EveryPod != ""
	if newerScheduling || j.HasDownstream() || j.needsNewerTiming() {
		return true
	}
	return j.usesSecrets() || j.needsCurrentPod()
}

// needsCurrentPod reports whether the job uses a feature that version 0.2.0 lacks too.
func (j *Job) needsCurrentPod() bool { return j.MayPark() || j.usesHTTPOptions() }

// NeedsLanePod reports whether the task uses a feature that version 0.3.0 lacks too.
func (j *Job) NeedsLanePod() bool { return j.Ordered || !j.Deadline.IsZero() }

// usesSecrets reports whether the payload of an exec or http job refers to secrets. The handlers of
// version 0.1.0 would reject such a payload and fail the run permanently.
func (j *Job) usesSecrets() bool {
	h := j.HandlerName()
	builtIn := h == "exec" || h == "http"
	return builtIn && bytes.Contains(j.Payload.data, []byte(`"secrets":`))
}

// httpOptionsHandler is the pseudo-handler that a pod advertises if its http handler supports the
// follow_redirects and expect_status fields.
const httpOptionsHandler = "http response options"

// WithCapabilities returns a pod's handlers, followed by the pseudo-handlers that the pod
// advertises.
func WithCapabilities(handlers []string) []string {
	if slices.Contains(handlers, "http") {
		return append(handlers, newerHandler, httpOptionsHandler)
	}
	return append(handlers, newerHandler)
}

// IsCapability reports whether name is a pseudo-handler.
func IsCapability(name string) bool { return name == newerHandler || name == httpOptionsHandler }

// Capability returns the pseudo-handler that a pod must advertise to be assigned an every-pod run.
func (j *Job) Capability() string {
	if j.usesHTTPOptions() {
		return httpOptionsHandler
	}
	return newerHandler
}

// usesHTTPOptions reports whether the payload has http handler fields that versions 0.1.0 and 0.2.0
// reject.
func (j *Job) usesHTTPOptions() bool {
	if j.HandlerName() != "http" {
		return false
	}
	var p struct {
		Follow json.RawMessage `json:"follow_redirects"`
		Expect json.RawMessage `json:"expect_status"`
	}
	if json.Unmarshal(j.Payload.data, &p) != nil {
		return false
	}
	return p.Follow != nil || p.Expect != nil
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

// unhide restores the handler that hideFromOldPods replaced. It fails if an older version has
// rewritten the definition and dropped the real handler.
func (v *specJSON) unhide() error {
	for level := v.Newer; level != nil; level = level.Newer {
		v.Handler = level.Handler
	}
	v.Handler = strings.TrimSuffix(v.Handler, newerSuffix)
	if v.Handler == newerHandler {
		return errors.New("the job lost some fields when it was saved by an older belfry version that does not support them; save the job's full definition again")
	}
	return nil
}
