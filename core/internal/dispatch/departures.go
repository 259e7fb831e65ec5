package dispatch

import (
	"time"

	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// departureMemory is the least time for which a departure is remembered. It covers a read in flight
// and the staleness that the store may have.
const departureMemory = 2 * time.Second

// departures remembers the versions with which tasks have left the lanes of groups. An older
// observation would otherwise bring a task back, and block its group until the next lookup.
type departures struct {
	current, previous map[string]uint64
	rotateAt          time.Duration
}

func (d *departures) add(key string, version uint64) {
	d.current = lazymap.Set(d.current, key, version)
}

func (d *departures) outdate(o *Observation) bool {
	return o.Group != "" && o.Version < max(d.current[o.Key], d.previous[o.Key])
}

func (d *departures) expire(now time.Duration) {
	if now >= d.rotateAt {
		*d = departures{previous: d.current, rotateAt: now + departureMemory}
	}
}
