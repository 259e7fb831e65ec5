package storetype

import (
	"encoding/json"
	"time"
)

// A Session is a lease that shows that a pod is alive.
type Session struct {
	ID    string // 1 to 64 letters and digits
	Pod   string // the pod's name, for display
	TTL   time.Duration
	Info  []byte    // the pod's description of itself; opaque to a Locker; at most 16 KiB
	Beat  uint64    // heartbeat number; increases with every renewal
	Ended bool      // once true, never reset
	Now   time.Time // the store's time when it responded; zero if the store has no clock

	// The Heard field holds the local time at which this client learned of the session's latest
	// heartbeat. The value includes a monotonic clock reading.
	//
	// Heard is zero if the Locker does not subscribe to heartbeat notifications, or if it
	// subscribed after the latest heartbeat. Only [Locker.Sessions] sets Heard. If the store has no
	// clock, pods use Heard to compare their clocks with each other.
	Heard time.Time
}

// Activity returns how many handlers the session's pod was running at its last heartbeat, and
// whether the pod was draining. The ok result is false if s has ended or does not describe a pod.
//
// Some backends, such as Raft, run inside the pods and must stay available until the pods have
// stopped. Those backends call Activity during shutdown to see which pods are still working.
func (s *Session) Activity() (running int, draining, ok bool) {
	if s.Ended {
		return 0, false, false
	}
	var info struct { // two fields of the stored format of a heartbeat
		Running  int  `json:"run"`
		Draining bool `json:"leave"`
	}
	err := json.Unmarshal(s.Info, &info)
	return info.Running, info.Draining, err == nil
}
