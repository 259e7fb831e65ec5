package explain

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core"
)

// Together returns the fire time shared by all runs of an every_pod trigger, whose individual fire
// times differ by microseconds. For any other job it returns fire unchanged.
func Together(job *core.Job, fire time.Time) time.Time {
	if job.EveryPod == "" {
		return fire
	}
	at := fire.Truncate(time.Millisecond)
	if IsManual(fire) {
		return at.Add(manualOffset)
	}
	return at
}

// PodsOf describes which pods run an every_pod job, for example "on every pod with disk=ssd". It
// returns "" for any other job.
func PodsOf(job *core.Job) string {
	switch job.EveryPod {
	case "":
		return ""
	case core.AllPods:
		return "on every pod"
	}
	return "on every pod with " + job.EveryPod
}

// OnPod describes a failure of an every_pod job and names the pod. cause may be empty.
func OnPod(o *core.Outcome, cause string) string {
	cause = cmp.Or(cause, "the run "+OutcomePhrase(o.Kind))
	if pod := cmp.Or(o.Pod, o.Session); pod != "" {
		return "on pod " + pod + ": " + cause
	}
	return cause
}
