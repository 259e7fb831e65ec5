package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/jobtype"
)

// maxLiveRuns is the engine's limit of live runs per job.
const maxLiveRuns = 64

// Backlog lists the downstream jobs that have not accepted their runs yet.
func Backlog(b *jobtype.DownstreamBacklog) string {
	var list []string
	for _, id := range slices.Sorted(maps.Keys(b.Runs)) {
		list = append(list, fmt.Sprintf("%s (%d waiting)", id, b.Runs[id]))
	}
	return strings.Join(list, ", ")
}

// BlockedByDownstream reports whether the job starts no runs until its downstream jobs catch up.
func BlockedByDownstream(j *core.JobStatus) bool { return j.Downstream != nil && j.Downstream.Blocking }

// Backpressure describes the limit that prevents a job from starting new triggers. The result
// completes a sentence that begins "the job waits". It is "" if the job has not reached a limit.
func Backpressure(j *core.JobStatus) string {
	if BlockedByDownstream(j) {
		return "for downstream jobs to accept their runs: " + Backlog(j.Downstream)
	}
	live := 0
	for i := range j.Pending {
		r := &j.Pending[i]
		if r.Job != j.ID { // a run with a custom payload is stored as a separate job
			continue
		}
		if IsAssigned(r) && BlockingRun(j, r) == nil {
			return "for runs on other pods to end; the job is at its limit of concurrent pods"
		}
		live++
	}
	if live >= maxLiveRuns {
		return fmt.Sprintf("for a run to end; the job is at its limit of %d live runs", maxLiveRuns)
	}
	return ""
}

// IsAssigned reports whether r is an every_pod run that is queued for a specific pod.
func IsAssigned(r *core.RunStatus) bool { return r.State == core.RunQueued && r.Session != "" }

// BlockingRun returns the live run that run must wait for under the job's overlap policy, or nil.
// Pass a nil run for a fire time that has not been claimed.
func BlockingRun(j *core.JobStatus, run *core.RunStatus) *core.RunStatus {
	if j.Overlap == core.OverlapAllow || j.EveryPod != "" && run == nil { // every_pod jobs apply the overlap policy per pod
		return nil
	}
	for i := range j.Pending {
		r := &j.Pending[i]
		if r == run || run != nil && IsAssigned(run) && sessionOf(r) != run.Session {
			continue
		}
		if r.State == core.RunStarted || r.State == core.RunClaimed || r.State == core.RunWaiting && r.Attempt > 1 {
			return r
		}
	}
	return nil
}

// sessionOf returns the session of a run's current or latest attempt.
func sessionOf(r *core.RunStatus) string {
	if n := len(r.Attempts); r.Session == "" && n > 0 {
		return r.Attempts[n-1].Session
	}
	return r.Session
}
