package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// An adopter is a core.Adopter.
type adopter interface {
	Adopt(ctx context.Context) (epoch string, err error)
}

// A rollbackReporter is a core.RollbackReporter.
type rollbackReporter interface {
	adopter
	Rollback(ctx context.Context) (string, error)
}

// Block stops the claims because the store appears to have been emptied or rolled back. A single
// response is not proof, because a server that was frozen during a failover can return stale data. The
// monitor therefore checks again. If the store has a new epoch by then, the pod resumes in that epoch.
// Otherwise the monitor reports the rollback, and waits until the store is adopted.
func (m *Monitor) Block(err error) {
	if m.blocked {
		return
	}
	m.blocked = true
	id := m.Identity()
	refused := step.Refusal{Epoch: id.Epoch, At: m.config.Client.Clock.StoreTime()}
	m.config.Loop.Go(func(ctx context.Context) {
		if current, ok := m.recheck(ctx); ok {
			m.config.Loop.Post(func(now clock.Reading) { m.unblock(id, current, now) })
			return
		}
		m.emit(fmt.Errorf(`this pod stopped claiming runs because the store was emptied or rolled back: %w; `+
			`to accept the store's current data and resume, run "belfry adopt"`, err))
		m.config.Loop.Post(func(clock.Reading) { m.refused = refused })
		m.awaitAdoption(ctx)
	})
}

// recheck returns the store's identity, if the store accepts this pod's writes.
func (m *Monitor) recheck(ctx context.Context) (Identity, bool) {
	ctx, cancel := context.WithTimeout(ctx, m.config.Timeout)
	defer cancel()
	stamp, err := m.config.Client.SendEmpty(ctx)
	if err != nil {
		return Identity{}, false
	}
	return Identity{stamp.Server, stamp.Epoch}, true
}

// unblock resumes the claims of a pod that nobody had to help.
func (m *Monitor) unblock(old, current Identity, now clock.Reading) {
	m.blocked = false
	m.Note(current, now)
	if old.Epoch != current.Epoch {
		m.config.Logger.Warn("the store was rolled back and has been adopted; this pod resumes", slog.String("epoch", current.Epoch))
		m.pauseClaims(now)
	}
}

// awaitAdoption lets the claims resume once the store accepts this pod's writes again.
func (m *Monitor) awaitAdoption(ctx context.Context) {
	for {
		ctxtime.Sleep(ctx, m.config.Sessions.Interval())
		if ctx.Err() != nil {
			return
		}
		if m.probe(ctx) {
			m.config.Loop.Post(func(now clock.Reading) {
				m.blocked = false
				if m.Epoch() == m.refused.Epoch { // the data has come back
					m.refused = step.Refusal{}
				}
				m.pauseClaims(now)
				m.emit(nil)
			})
			return
		}
	}
}

// probe reports whether the store accepts this pod's writes again. If Config.Adopt is set and no other
// client has adopted the store, probe adopts it.
func (m *Monitor) probe(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, m.config.Timeout)
	defer cancel()
	stamp, err := m.config.Client.SendEmpty(ctx)
	if store, ok := storetype.As[adopter](m.config.Client.Store); ok && m.config.Adopt && errors.Is(err, errs.ErrEpoch) {
		m.adopt(ctx, store, err.Error())
		stamp, err = m.config.Client.SendEmpty(ctx)
	}
	if err == nil {
		m.config.Loop.Post(func(now clock.Reading) { m.Note(Identity{stamp.Server, stamp.Epoch}, now) })
	}
	return err == nil
}

// AdoptRollbacks returns the duties that Config.Adopt needs. After a rollback, the store does not reject
// a pod that never saw the lost commits. Such a pod still adopts the store on behalf of the others.
//
// If a rollback is already reported, it first adopts the store, because the pod would otherwise repeat
// the fire times whose outcomes were lost. The duty acts on the second report in a row, which gives a
// rejected pod time to adopt the store itself.
func (m *Monitor) AdoptRollbacks(ctx context.Context) []duty.Duty {
	store, ok := m.config.Client.Store.(rollbackReporter)
	if !ok || !m.config.Adopt {
		return nil
	}
	if problem := m.reportedRollback(ctx, store); problem != "" {
		m.adopt(ctx, store, problem)
	}

	reported := false
	check := func(ctx context.Context) time.Duration {
		problem := m.reportedRollback(ctx, store)
		if problem != "" && reported {
			m.adopt(ctx, store, problem)
			m.probe(ctx) // passes the new epoch to the event loop
		}
		reported = problem != "" && !reported
		return duty.AfterInterval
	}
	return []duty.Duty{{On: duty.EveryPod, Interval: 2 * m.config.Sessions.Interval(), Run: check}}
}

func (m *Monitor) reportedRollback(ctx context.Context, store rollbackReporter) string {
	ctx, cancel := context.WithTimeout(ctx, m.config.Timeout)
	defer cancel()
	problem, _ := store.Rollback(ctx) // the session manager reports an unreachable store
	return problem
}

const adoptionRisk = "unfinished work in the restored data runs again, backfill and downstream runs with new idempotency keys, " +
	"and recently revoked tokens can be valid again; check for repeated work, and run belfry token list"

// adopt tries to accept the store's current data, and logs the result.
func (m *Monitor) adopt(ctx context.Context, store adopter, problem string) {
	ctx, cancel := context.WithTimeout(ctx, m.config.Timeout)
	defer cancel()
	log := m.config.Logger.With(slog.String("rollback", problem))
	epoch, err := store.Adopt(ctx)
	if err != nil {
		log.WarnContext(ctx, "could not adopt the rolled-back store; retrying", slog.Any("error", err))
		return
	}
	log.WarnContext(ctx, "adopted the rolled-back store; all pods resume", slog.String("epoch", epoch), slog.String("risk", adoptionRisk))
}
