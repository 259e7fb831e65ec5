package duty

import "github.com/belfry-io/belfry/core/internal/fleet"

// A Status is what a rule knows about the pod.
type Status struct {
	Session  string      // empty if the pod has no valid session
	Claiming bool        // false during a drain, after a rollback, without a session or with a wrong clock
	View     *fleet.View // never nil if Claiming is true
}

// A Rule reports whether the pod does the next round of a duty.
type Rule func(Status) bool

// EveryPod selects every pod, whatever its status.
func EveryPod(Status) bool { return true }

// ClaimingPods selects the pods that are in normal operation.
func ClaimingPods(pod Status) bool { return pod.Claiming }

// PodsWithSession selects the pods that the other pods can see.
func PodsWithSession(pod Status) bool { return pod.Session != "" }

// PodsWithoutSession selects the pods whose heartbeats the store does not accept.
func PodsWithoutSession(pod Status) bool { return pod.Session == "" }

// OnePod returns a rule that selects the first pod by name that meets the first requirement. If no pod
// does, the next requirement applies. The choice needs no write, but two pods with different views
// can both do a round, so the work must be safe to repeat.
func OnePod(requirements ...func(*fleet.Info) bool) Rule {
	return func(pod Status) bool {
		if !pod.Claiming {
			return false
		}
		for _, meets := range requirements {
			for _, candidate := range pod.View.All {
				if meets(&candidate.Status) {
					return candidate.ID == pod.Session
				}
			}
		}
		return false
	}
}
