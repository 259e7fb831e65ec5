package fleet

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// A Failure names a queue and a qualified handler whose latest attempts on a pod have all failed (R47).
// The zero value stands for a list that did not fit into the heartbeat. The JSON names are part of the
// stored format.
type Failure struct {
	Queue   string       `json:"q,omitempty"`
	Handler string       `json:"h,omitempty"`
	Ejected clock.Micros `json:"out,omitempty"`   // since when the pod leaves these attempts to the others; 0 if it does not
	Trial   bool         `json:"trial,omitempty"` // the ejected pod owns its share until it has claimed one attempt
}

// dropFailures shortens a heartbeat. The pod then counts as failing in everything, because pods that
// took each other for healthy could all be ejected.
func (p *Info) dropFailures() {
	if len(p.Failures) > 0 {
		p.Failures = []Failure{{}}
	}
}

// Fails reports whether the latest attempts with a queue and a qualified handler have all failed on the pod.
func (p *Info) Fails(queue, handler string) bool {
	return slices.ContainsFunc(p.Failures, func(f Failure) bool { return f.Queue == queue && f.Handler == handler || f == Failure{} })
}

// leavesShare reports whether the pod is ejected, and is not looking for a trial.
func (p *Info) leavesShare(queue, handler string) bool {
	return slices.ContainsFunc(p.Failures, func(f Failure) bool {
		return f.Queue == queue && f.Handler == handler && f.Ejected != 0 && !f.Trial
	})
}

// Ejected returns the sessions that count as lacking a handler in a queue, because it fails there. It
// returns none if no other pod could take their share.
func (v *View) Ejected(queue, handler string) (sessions []string) {
	remaining := false
	for peer := range v.Takers(queue, handler) {
		if peer.Status.leavesShare(queue, handler) {
			sessions = append(sessions, peer.ID)
		} else {
			remaining = true
		}
	}
	if len(sessions) == 0 || !remaining {
		return nil
	}
	return sessions
}

// Ejections returns the failures for which Ejected lists a session.
func (v *View) Ejections(peer *Peer) (failures []Failure) {
	for _, failure := range peer.Status.Failures {
		if failure.Ejected != 0 && slices.Contains(v.Ejected(failure.Queue, failure.Handler), peer.ID) {
			failures = append(failures, failure)
		}
	}
	return failures
}
