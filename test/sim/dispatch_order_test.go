//go:build belfrysim

package sim

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/internal/explain"
)

// A taskPlace is what the model knows about a task's position in its group.
type taskPlace struct {
	called, returned time.Time  // of the call that has set the place
	earliest, latest time.Time  // bounds of the due time
	untimed          bool       // the task was enqueued without a time
	batch            *modelTask // the first task of the same call; nil if the task has moved since
	index            int        // within that call
}

// placeAt returns the place that results from a call that has just returned.
func (m *dispatchModel) placeAt(called, at time.Time) taskPlace {
	margin := m.clockError()
	return taskPlace{
		called: called, returned: time.Now(),
		earliest: explain.Later(at, called.Add(-margin)).Add(-time.Millisecond),
		latest:   explain.Later(at, time.Now().Add(margin)).Add(time.Millisecond),
	}
}

// placeDebounced sets the time by which a debounced task must be able to start, however many calls
// follow. The pod gets a second to win the record against those calls.
func (m *dispatchModel) placeDebounced(t *modelTask) {
	t.place.latest = time.Now().Add(t.MaxDelay + m.clockError() + time.Second)
}

// precedes reports whether t is certainly ahead of other.
func (t *modelTask) precedes(other *modelTask) bool {
	a, b := &t.place, &other.place
	switch {
	case t.unsure || other.unsure:
		return false
	case a.batch != nil && a.batch == b.batch && t.At.Equal(other.At):
		return a.index < b.index
	case !a.untimed || !b.untimed:
		return a.latest.Before(b.earliest)
	}
	return !a.returned.After(b.called)
}

// mayHaveExpired reports whether the task's deadline may have ended it.
func (m *dispatchModel) mayHaveExpired(t *modelTask) bool {
	return !t.Deadline.IsZero() && explain.Later(time.Now(), t.retryAt).Add(m.inFlight()).After(t.Deadline)
}

// checkOrder checks that a starting task passes no other.
func (m *dispatchModel) checkOrder(t *modelTask) {
	if !t.Ordered {
		return
	}
	for _, other := range t.lane.open {
		if other.precedes(t) && !m.mayHaveExpired(other) {
			m.violate("order", t, "(%s) passed %s (%s)", m.describe(t), other.ID, m.describe(other))
		}
	}
	// This finds reruns after a crash, and tasks that started before their Enqueue returned.
	if other := t.lane.previous; other != nil && t.precedes(other) && other.started.After(other.place.called) &&
		(other.place.untimed || other.started.After(other.place.returned)) {
		m.violate("order", t, "(%s) ran after %s (%s)", m.describe(t), other.ID, m.describe(other))
	}
}

func (m *dispatchModel) describe(t *modelTask) string {
	if t.place.untimed {
		return fmt.Sprintf("enqueued at %s, %d attempts", m.stamp(t.place.returned), t.attempts)
	}
	return fmt.Sprintf("due by %s, %d attempts", m.stamp(t.place.latest), t.attempts)
}
