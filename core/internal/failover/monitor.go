// Package failover tracks whether a pod's store is reachable, and whether it is still the same store. It
// stops the pod's claims after a failover or a rollback. DESIGN.md explains the rule.
package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
)

// Config holds what a monitor needs from its pod.
type Config struct {
	Client   *storeio.Client
	Sessions *fleet.SessionManager
	Listener report.Listener
	Logger   *slog.Logger
	Timeout  time.Duration // of one store call
	Adopt    bool          // see core.Options.Adopt
	Loop     *eventloop.Loop

	// OnChange is called on the event loop when the store may have lost commits.
	OnChange func(now clock.Reading, newEpoch bool)
}

// An Identity names the server that stores the data, and one continuous history of that data.
type Identity struct{ Server, Epoch string }

// A Monitor follows the store of one pod. Note, Check, Block, Blocked, Refused, ClaimsFrom and Rewind
// belong to the event loop. Any goroutine may call the other methods.
type Monitor struct {
	config Config

	identity     atomic.Pointer[Identity]
	down         atomic.Bool
	failedAt     atomic.Int64 // store time
	refusedUntil atomic.Int64 // monotonic time

	notedAt    time.Duration // when a response last confirmed the identity
	claimsFrom clock.Micros
	blocked    bool // the store was emptied or rolled back
	refused    step.Refusal
}

// New returns a monitor that does not know its store yet.
func New(config Config) *Monitor { return &Monitor{config: config} }

// Identity returns the store's identity, which is empty until it is known.
func (m *Monitor) Identity() Identity {
	if current := m.identity.Load(); current != nil {
		return *current
	}
	return Identity{}
}

// Known reports whether a response has shown the identity. Every change carries it, so none is sent earlier.
func (m *Monitor) Known() bool { return m.identity.Load() != nil }

// Server returns the name of the current server, or "" if it is unknown.
func (m *Monitor) Server() string { return m.Identity().Server }

// Epoch returns the current epoch, or "" if it is unknown.
func (m *Monitor) Epoch() string { return m.Identity().Epoch }

// Blocked reports whether the pod waits until a rolled-back store is adopted.
func (m *Monitor) Blocked() bool { return m.blocked }

// Refused returns the latest rollback that has stopped the pod.
func (m *Monitor) Refused() step.Refusal { return m.refused }

// ClaimsFrom returns the end of the pause after a failover or an adoption.
func (m *Monitor) ClaimsFrom() clock.Micros { return m.claimsFrom }

// Rewind shifts that time after the store's time has stepped back.
func (m *Monitor) Rewind(back clock.Micros) { m.claimsFrom = max(0, m.claimsFrom-back) }

// FailedAt returns the time of the latest failed store call.
func (m *Monitor) FailedAt() clock.Micros { return clock.Micros(m.failedAt.Load()) }

func (m *Monitor) emit(err error) {
	m.config.Listener.Emit(jobtype.Event{Kind: jobtype.EventStore, Time: m.config.Client.Clock.StoreTime().Time(), Err: err})
}

// Failed handles the error of a store call. It emits one event for each outage.
func (m *Monitor) Failed(err error) {
	switch {
	case errors.Is(err, context.Canceled):
	case errors.Is(err, errs.ErrClosed):
		m.config.Sessions.RequestHeartbeat() // the session manager gets the same error and stops the pod
	case errors.Is(err, errs.ErrEpoch):
		m.config.Loop.Post(func(clock.Reading) { m.Block(err) })
	default:
		m.failedAt.Store(int64(m.config.Client.Clock.StoreTime()))
		if !m.down.Swap(true) {
			m.emit(err)
		}
	}
}

// Succeeded emits an event if the store is available again after an outage.
func (m *Monitor) Succeeded() {
	if m.down.Load() && m.down.Swap(false) {
		m.emit(nil)
	}
}

// refusalLifetime is how long a refused write counts. The pod retries it every second.
const refusalLifetime = 3 * time.Second

// WriteFailed records whether the store has refused a write.
func (m *Monitor) WriteFailed(err error, now clock.Reading) {
	if errors.Is(err, errs.ErrRefused) {
		m.refusedUntil.Store(int64(now.Mono + refusalLifetime))
	}
}

// Refuses reports whether the store has recently refused a write.
func (m *Monitor) Refuses(now clock.Reading) bool {
	return now.Mono < time.Duration(m.refusedUntil.Load())
}

// Check notices a failover in the responses to writes that are not part of a batch, such as those of
// groups and locks. A pod without jobs may send no batch until such a write succeeds, and the new server
// rejects the write for as long as it names the old one.
func (m *Monitor) Check(now clock.Reading) {
	if stamp := m.config.Client.StampSince(m.notedAt); m.Known() && stamp != nil && stamp.Server != m.Server() {
		m.Note(Identity{stamp.Server, stamp.Epoch}, now)
	}
}

// Note records the identity in a response.
func (m *Monitor) Note(id Identity, now clock.Reading) {
	m.notedAt = now.Mono
	old := m.identity.Load()
	if old != nil && *old == id {
		return
	}
	m.identity.Store(&id)
	if old == nil || old.Epoch != id.Epoch {
		m.config.Client.NoteEpoch(id.Epoch)
	}
	if old == nil {
		return
	}

	if old.Epoch != id.Epoch && old.Epoch != m.refused.Epoch {
		m.refused = step.Refusal{} // a later rollback can bring back records of that epoch
	}
	if old.Server != id.Server {
		m.pauseClaims(now)
		m.config.Client.Clock.ResetSamples()
		m.config.Sessions.RequestHeartbeat()
		m.emit(fmt.Errorf("the store failed over from server %s to server %s: %w", old.Server, id.Server, errs.ErrMoved))
	}
	m.config.OnChange(now, old.Epoch != id.Epoch)
}

// pauseClaims waits for two heartbeats, so that every pod can first check the store for lost commits.
func (m *Monitor) pauseClaims(now clock.Reading) {
	m.claimsFrom = now.Store + 2*clock.FromDuration(m.config.Sessions.Interval())
}
