package pod

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/step"
)

// A fleetState is the event loop's view of the pods in the cluster.
type fleetState struct {
	sessions *fleet.SessionManager
	view     *fleet.View
	assigner assign.Assigner
	unserved map[string]clock.Micros // when each missing handler was last checked for reporting
}

// alive returns the liveness of a session, for use in state transitions.
func (f *fleetState) alive(session string) step.Liveness {
	return f.sessions.LivenessIn(f.view, session)
}

// reconnected reports whether the pod that has lost a session is alive under a newer one.
func (f *fleetState) reconnected(session string) bool {
	lostSession := func(peer *fleet.Peer) bool { return slices.Contains(peer.Status.Former, session) }
	return f.view != nil && slices.ContainsFunc(f.view.All, lostSession)
}

// eligiblePods returns the sessions of the pods that can run an every-pod job. Those pods have the
// job's queue, handler and labels, and are not draining. The result can include a pod whose death
// has not been detected yet; that pod's run is later recorded as lost.
func (f *fleetState) eligiblePods(spec *jobdef.Spec) []string {
	var sessions []string
	if f.view == nil {
		return nil
	}
	for _, p := range f.view.Eligible {
		if p.Status.CanRun(&spec.Job) {
			sessions = append(sessions, p.ID)
		}
	}
	return sessions
}

// isCordoned reports whether the pod with the given session obeys a cordon.
func (f *fleetState) isCordoned(session string) bool {
	cordoned := func(peer *fleet.Peer) bool { return peer.ID == session && peer.Status.Cordoned }
	return f.view != nil && slices.ContainsFunc(f.view.All, cordoned)
}

// size returns the number of pods, or 0 if that is not known yet.
func (f *fleetState) size() int {
	if f.view == nil {
		return 0
	}
	return len(f.view.All)
}

// alone reports whether no pod but the given one is available to serve any of the queues.
func (f *fleetState) alone(session string, queues []string) bool {
	other := func(p assign.Assignee) bool { return p.Session != session && !p.Bypassed && p.ClaimsUntil == 0 }
	return f.view == nil || !slices.ContainsFunc(queues, func(q string) bool { return slices.ContainsFunc(f.view.Pods[q], other) })
}

// setView installs a new cluster view.
func (pod *Pod) setView(view *fleet.View, now clock.Reading) {
	pod.fleet.view = view
	pod.fleet.assigner.SetPods(view.Pods)
	pod.finder.SetView(view, now)
	pod.admission.SetView(view, pod.session.id)
	pod.feed.SetView(view, pod.session.id)
	pod.releaseWaitingJobs(now)
	for job := range pod.plan.Owners(plan.ForListing) {
		pod.plan.SetTimer(&jobOf(job).entry, now.Store)
	}
	if pod.fleet.isCordoned(pod.session.id) {
		pod.heartbeat.activity.noteCordon(now.Store)
	}
	pod.heartbeat.activity.publish(view, pod.runs, pod.feed.Backlogged(), now.Store)
}
