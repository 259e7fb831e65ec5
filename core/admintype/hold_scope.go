package admintype

import "slices"

// A HoldScope lists what some holds and cordons stop.
type HoldScope struct {
	Queues []string // the held queues, where "" is the whole fleet
	Pods   []string // the names of the cordoned pods
}

// A PodHolds value has the parts of a pod's heartbeat that concern maintenance.
type PodHolds struct {
	Name     string
	Queues   []string // the queues that the pod serves
	Held     []string // those in which it obeys a hold
	Cordoned bool
}

// Holds reports whether the queue is on hold.
func (s HoldScope) Holds(queue string) bool {
	return slices.Contains(s.Queues, "") || slices.Contains(s.Queues, queue)
}

// Check reports whether any hold or cordon applies to the pod, and whether the pod obeys all that do.
func (s HoldScope) Check(pod PodHolds) (applies, confirmed bool) {
	applies = slices.Contains(s.Pods, pod.Name)
	confirmed = !applies || pod.Cordoned
	for _, queue := range pod.Queues {
		if s.Holds(queue) {
			applies = true
			confirmed = confirmed && slices.Contains(pod.Held, queue)
		}
	}
	return applies, confirmed
}
