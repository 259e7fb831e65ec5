package records

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// MaintenancePoll is how often a pod reads the maintenance state and the move, in case a
// notification was lost.
const MaintenancePoll = 15 * time.Second

// Maintenance lists the holds and cordons that are in effect.
type Maintenance struct {
	Holds   []Hold             `json:"holds"`
	Cordons []admintype.Cordon `json:"cordons"`

	// Past lists the holds that ended last, because the notifier may not have run during them.
	Past []admintype.HoldPeriod `json:"past,omitempty"`

	// The overrides have their own record, which [ReadMaintenance] reads too.
	Overrides        Overrides `json:"-"`
	OverridesVersion uint64    `json:"-"`
}

// maxPastHolds is the maximum length of [Maintenance.Past].
const maxPastHolds = 16

// A Hold is a hold with its stored encoding.
type Hold admintype.Hold

// holdFields has the fields of a Hold without its methods.
type holdFields Hold

// A storedHold records the opposite of Strict. A hold that was stored without that field
// therefore stops every job.
type storedHold struct {
	holdFields

	Strict     struct{} `json:"strict,omitzero"` // hides the field of the Hold
	Monitoring bool     `json:"monitoring,omitempty"`
}

// MarshalJSON returns the stored form of the hold.
func (h *Hold) MarshalJSON() ([]byte, error) {
	return format.MarshalPlain(storedHold{holdFields: holdFields(*h), Monitoring: !h.Strict}), nil
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (h *Hold) UnmarshalJSON(b []byte) error {
	var stored storedHold
	err := json.Unmarshal(b, &stored)
	*h = Hold(stored.holdFields)
	h.Strict = !stored.Monitoring
	return err
}

// Ended reports whether the hold has an end time and has reached it.
func (h *Hold) Ended(now clock.Micros) bool {
	return !h.Until.IsZero() && clock.FromTime(h.Until) <= now
}

// OnHold reports whether the queue is on hold. m may be nil.
func (m *Maintenance) OnHold(queue string, now clock.Micros) bool {
	return m != nil && slices.ContainsFunc(m.Holds, func(h Hold) bool { return (*admintype.Hold)(&h).Covers(queue) && !h.Ended(now) })
}

// OnStrictHold reports whether a hold also stops the queue's monitoring jobs. m may be nil.
func (m *Maintenance) OnStrictHold(queue string, now clock.Micros) bool {
	return m != nil && slices.ContainsFunc(m.Holds, func(h Hold) bool { return h.Strict && (*admintype.Hold)(&h).Covers(queue) && !h.Ended(now) })
}

// Cordoned reports whether the named pod is cordoned. m may be nil.
func (m *Maintenance) Cordoned(pod string) bool {
	return m != nil && slices.ContainsFunc(m.Cordons, func(c admintype.Cordon) bool { return c.Pod == pod })
}

// Shortens reports whether a hold with the given end would end before the old one. A zero time is no end.
func Shortens(until, old time.Time) bool {
	return !until.IsZero() && (old.IsZero() || old.After(until))
}

// PutHold adds a hold, or replaces the hold on the same queue and keeps its start time.
func (m *Maintenance) PutHold(h Hold, now clock.Micros) {
	h.Since = now.Time()
	i := slices.IndexFunc(m.Holds, func(old Hold) bool { return old.Queue == h.Queue })
	if i >= 0 {
		old := &m.Holds[i]
		h.Since = old.Since
		if old.Strict && !h.Strict { // the hold has ended for the monitoring jobs
			m.Remember(old, now.Time())
		}
		m.Holds = slices.Delete(m.Holds, i, i+1)
	}
	m.Holds = append(m.Holds, h)
}

// Remember adds a hold that has ended at the given time to m.Past.
func (m *Maintenance) Remember(h *Hold, end time.Time) {
	m.Past = append(m.Past, admintype.HoldPeriod{Queue: h.Queue, Strict: h.Strict, From: h.Since, To: end})
	m.Past = m.Past[max(0, len(m.Past)-maxPastHolds):]
}

// DropEnded moves the holds that have ended to m.Past, and removes the expired overrides.
func (m *Maintenance) DropEnded(now clock.Micros) {
	m.Overrides.DropEnded(now)
	for i := range m.Holds {
		h := &m.Holds[i]
		if h.Ended(now) {
			m.Remember(h, h.Until)
		}
	}
	m.Holds = slices.DeleteFunc(m.Holds, func(h Hold) bool { return h.Ended(now) })
}

// NextEnd returns when the next hold or override expires, or never.
func (m *Maintenance) NextEnd(now clock.Micros) clock.Micros {
	next := m.Overrides.NextEnd(now)
	for i := range m.Holds {
		if end := clock.FromTime(m.Holds[i].Until); end > now {
			next = min(next, end)
		}
	}
	return next
}

// Scope returns the queues and the pods that are stopped at the given time.
func (m *Maintenance) Scope(now clock.Micros) admintype.HoldScope {
	var scope admintype.HoldScope
	for _, hold := range m.Holds {
		if !hold.Ended(now) {
			scope.Queues = append(scope.Queues, hold.Queue)
		}
	}
	for _, cordon := range m.Cordons {
		scope.Pods = append(scope.Pods, cordon.Pod)
	}
	return scope
}

// ReadMaintenance reads the holds, cordons and overrides together with the store's move.
func ReadMaintenance(ctx context.Context, client *storeio.Client) (Maintenance, *meta.Move, error) {
	recs, move, err := client.FailFast().GetWithMove(ctx, storetype.GetQuery{Keys: []string{keyspace.MaintenanceKey, keyspace.OverridesKey}})
	if err != nil {
		return Maintenance{}, nil, err
	}
	m, err := DecodeShared[Maintenance](&recs[0], move)
	if err != nil {
		return m, move, err
	}
	m.OverridesVersion = recs[1].Version
	m.Overrides, err = DecodeShared[Overrides](&recs[1], move)
	return m, move, err
}

// ErrLongerHold describes the hold that prevents a shorter one. Each of its arguments can be zero.
func ErrLongerHold(until time.Time, by, reason string) error {
	terms := "without an end"
	if !until.IsZero() {
		terms = "until " + clock.SecondText(clock.FromTime(until))
	}
	if by != "" {
		terms += ", by " + by
	}
	if reason != "" {
		terms += fmt.Sprintf(": %q", reason)
	}
	return fmt.Errorf("a longer hold %w (%s), so nothing has changed; end it first if you want to shorten it", errs.ErrExists, terms)
}
