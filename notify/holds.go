package notify

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
)

// These limits bound the periods of holds that the state remembers.
const (
	holdMemory     = 90 * 24 * time.Hour
	maxHoldPeriods = 200
)

// trackHolds updates m.Holds from the holds that are in effect or have ended recently. It gives
// the result to x, because the store remembers fewer holds.
func (m *state) trackHolds(x *snapshot) {
	for _, period := range x.PastHolds {
		m.putHold(period)
	}
	for i := range x.Holds {
		h := &x.Holds[i]
		// The store may have forgotten the end of the hold by the next check, so assume that it lasts until then.
		m.putHold(admintype.HoldPeriod{Queue: h.Queue, Strict: h.Strict, From: h.Since, To: x.Now.Add(checkInterval)})
	}

	m.Holds = slices.DeleteFunc(m.Holds, func(p admintype.HoldPeriod) bool { return x.Now.Sub(p.To) > holdMemory })
	slices.SortFunc(m.Holds, func(a, b admintype.HoldPeriod) int { return b.To.Compare(a.To) })
	m.Holds = m.Holds[:min(len(m.Holds), maxHoldPeriods)]
	slices.SortFunc(m.Holds, func(a, b admintype.HoldPeriod) int { return a.From.Compare(b.From) })
	x.PastHolds = m.Holds
}

// putHold adds a period, or updates its end if it is known.
func (m *state) putHold(period admintype.HoldPeriod) {
	for i := range m.Holds {
		known := &m.Holds[i]
		if known.Queue == period.Queue && known.Strict == period.Strict && known.From.Equal(period.From) {
			known.To = period.To
			return
		}
	}
	m.Holds = append(m.Holds, period)
}
