package core

// A dutyStatus is what a rule knows about the pod.
type dutyStatus struct {
	Session  string       // empty if the pod has no valid session
	Claiming bool         // false during a drain, after a rollback, without a session or with a wrong clock
	View     *clusterView // never nil if Claiming is true
}

// A dutyRule reports whether the pod takes the next turn of a duty.
type dutyRule func(dutyStatus) bool

// everyPodRule selects every pod, whatever its status.
func everyPodRule(dutyStatus) bool { return true }

// claimingPods selects the pods that are in normal operation.
func claimingPods(pod dutyStatus) bool { return pod.Claiming }

// podsWithSession selects the pods that the other pods can see.
func podsWithSession(pod dutyStatus) bool { return pod.Session != "" }

// podsWithoutSession selects the pods whose heartbeats the store does not accept.
func podsWithoutSession(pod dutyStatus) bool { return pod.Session == "" }

// onePod returns a rule that selects the first pod by name that meets the first requirement. If no pod
// does, the next requirement applies. The choice needs no write, but two pods with different views
// can both take a turn, so the work must be safe to repeat.
func onePod(requirements ...func(*podInfo) bool) dutyRule {
	return func(pod dutyStatus) bool {
		if !pod.Claiming {
			return false
		}
		for _, meets := range requirements {
			for _, candidate := range pod.View.all {
				if meets(&candidate.info) {
					return candidate.ID == pod.Session
				}
			}
		}
		return false
	}
}
