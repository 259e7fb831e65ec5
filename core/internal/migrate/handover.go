package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

const (
	// holdLength is how long a job stays held without a renewal. It bounds the delay if the
	// migrator dies.
	holdLength = 4 * clock.Second

	// sealedSoon selects the seals that go into keyspace.SealedQueue.
	sealedSoon = 10 * clock.Minute

	// interruptGrace is how long an interrupted migrator keeps delivering the jobs that it has
	// sealed.
	interruptGrace = 5 * time.Second
)

// handOverKeys reads records from the source and hands them over.
func (m *migrator) handOverKeys(ctx context.Context, keys []string) error {
	for keys := range slices.Chunk(keys, storeio.PageSize) {
		recs, err := m.from.Get(ctx, storetype.GetQuery{Keys: keys, Spec: true})
		if err == nil {
			_, err = m.handOver(ctx, recs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// handOver moves the given records of the source to the target. It adds those that cannot move yet
// to the pending keys. It returns the number of records that had not arrived.
func (m *migrator) handOver(ctx context.Context, recs []storetype.Record) (int, error) {
	var parcels, sealed []*parcel
	var locks, groups []string
	for i := range recs {
		p := newParcel(&recs[i])
		switch {
		case recs[i].Version == 0: // the source has no such record
		case strings.HasPrefix(p.rec.Key, keyspace.LockPrefix):
			locks = append(locks, p.rec.Key)
		case strings.HasPrefix(p.rec.Key, keyspace.GroupPrefix):
			groups = append(groups, p.rec.Key)
		case p.seal == nil:
			parcels = append(parcels, p)
		case m.owes(p):
			sealed = append(sealed, p)
		}
	}

	if err := m.handOverLocks(ctx, locks); err != nil {
		return 0, err
	}
	if err := m.handOverGroups(ctx, groups); err != nil {
		return 0, err
	}

	sealed, err := m.undelivered(ctx, sealed)
	if err != nil {
		return 0, err
	}
	parcels = append(parcels, sealed...)
	found := len(parcels)
	parcels, err = m.holdBusy(ctx, parcels)
	if err != nil {
		return 0, err
	}
	return found, m.deliver(ctx, parcels)
}

// owes reports whether the move has sealed p, and must deliver p if the target lacks it. A shared
// record that was sealed before the jobs began to move may have been deleted in the target.
func (m *migrator) owes(p *parcel) bool {
	if p.seal == nil || p.seal.Move != m.move.ID {
		return false
	}
	return p.isJob() || p.seal.At > m.move.Shared
}

// verify is like handOver for jobs that were read without their definitions. It only adds the jobs
// that have not arrived to the pending keys.
func (m *migrator) verify(ctx context.Context, recs []storetype.Record) (int, error) {
	var live, sealed []*parcel
	for i := range recs {
		if seal, original := meta.Unseal(&recs[i]); seal == nil {
			live = append(live, &parcel{rec: original})
		} else if seal.Move == m.move.ID {
			sealed = append(sealed, newParcel(&recs[i]))
		}
	}
	sealed, err := m.undelivered(ctx, sealed)
	for _, p := range append(live, sealed...) {
		m.retryLater(p.rec.Key, "")
	}
	return len(live) + len(sealed), err
}

// undelivered returns the sealed parcels that have not arrived in the target.
func (m *migrator) undelivered(ctx context.Context, sealed []*parcel) ([]*parcel, error) {
	keys := make([]string, len(sealed))
	for i, p := range sealed {
		keys[i] = p.rec.Key
	}
	there, err := m.to.Get(ctx, storetype.GetQuery{Keys: keys})
	var missing []*parcel
	for i := range there {
		p := sealed[i]
		found := m.occupant(&there[i])
		liveJob := p.readable && !p.deleted()
		targetWins := found == unrelated && !liveJob
		if found != delivered && !targetWins {
			missing = append(missing, p)
		}
	}
	return missing, err
}

// holdBusy returns the parcels that can move. It keeps the other jobs from starting new runs, so
// that they can move once their current runs have ended.
func (m *migrator) holdBusy(ctx context.Context, parcels []*parcel) ([]*parcel, error) {
	var ops []storetype.Op
	now := m.from.now()
	parcels = slices.DeleteFunc(parcels, func(p *parcel) bool {
		reason := m.busy(p, now)
		if reason == "" {
			return false
		}
		if t := p.state.Transit.OrZero(); t.Hold < now+holdLength/2 {
			if t.To < now {
				t.From = now - clock.Second // a fire time may be due but not claimed yet
			}
			t.Hold = now + holdLength
			t.To = now + holdLength
			p.state.Transit = &t
			op := storeio.Rewrite(&p.rec, step.EncodeState(&p.state))
			op.Old = p.rec
			ops = append(ops, *op)
		}
		m.retryLater(p.rec.Key, reason)
		return true
	})
	_, err := m.from.Apply(ctx, ops) // the next round repeats a hold that had a conflict
	return parcels, err
}

// busy describes the run that keeps a job in the source. It returns "" if the job can move.
func (m *migrator) busy(p *parcel, now clock.Micros) string {
	if p.seal != nil {
		return ""
	}
	id := strings.TrimPrefix(p.rec.Key, keyspace.JobPrefix)
	for i := range p.state.Runs {
		r := &p.state.Runs[i]
		claimed := r.Claim != ""
		boundToPod := claimed || len(r.PastAttempts) > 0 && p.links().EveryPod != ""
		if !boundToPod {
			continue
		}
		pod, live := m.sessions.pod(r.PodOf())
		claimStands := claimed && (r.Due > now || m.sessions.reconnected(r.PodOf()))
		if live || claimStands {
			return fmt.Sprintf("job %s on pod %s", id, pod)
		}
	}
	for _, o := range p.state.Rollouts {
		for _, session := range o.Pods {
			if pod, live := m.sessions.pod(session); live {
				return fmt.Sprintf("job %s on pod %s", id, pod)
			}
		}
	}
	return ""
}

// deliver seals the parcels in the source and writes them to the target. Their groups go first.
func (m *migrator) deliver(ctx context.Context, parcels []*parcel) error {
	var groups []string
	failedSince := clock.Micros(m.incidentsRead.Load())
	failed := false
	for _, p := range parcels {
		links := p.links()
		if links.Group != "" && !m.stopping {
			groups = append(groups, keyspace.GroupPrefix+links.Group)
		}
		if clock.FromTime(p.rec.Due) < m.from.now()+sealedSoon {
			for _, id := range slices.Concat(links.OnSuccess, links.OnFailure, links.OnEnd) {
				m.retryLater(keyspace.JobPrefix+id, "")
			}
		}
		failed = failed || slices.ContainsFunc(p.state.Recent, func(o step.RecentOutcome) bool {
			return o.Kind != jobtype.Succeeded && o.End > failedSince-step.IncidentOverlap
		})
	}

	if failed {
		m.incidentsRead.Store(int64(m.from.now()))
		if err := m.incidents.read(ctx, m.from, failedSince-step.IncidentOverlap); err != nil {
			return err
		}
	}

	if err := m.handOverGroups(ctx, m.newGroups(groups)); err != nil {
		return err
	}
	for batch, err := range m.from.withHistory(ctx, parcels) {
		if err == nil {
			err = m.sealAndSend(ctx, batch)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sealAndSend seals one batch and writes it to the target. No pod can run a job between those two
// writes, so the work continues for interruptGrace after parent has ended.
func (m *migrator) sealAndSend(parent context.Context, batch []*parcel) error {
	if err := parent.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	defer cancel()
	defer context.AfterFunc(parent, func() {
		ctxtime.Sleep(ctx, interruptGrace)
		cancel()
	})()

	ready, err := m.seal(ctx, batch)
	if err != nil {
		return err
	}
	if err := m.receive(ctx, ready); err != nil {
		return err
	}

	jobs := slices.DeleteFunc(ready, func(p *parcel) bool { return !p.holdsJob() })
	m.moved.Add(int64(len(jobs)))
	return nil
}

// seal seals the parcels in the source, and returns those that have a seal afterwards. It adds the
// others to the pending keys.
func (m *migrator) seal(ctx context.Context, batch []*parcel) ([]*parcel, error) {
	var ready, unsealed []*parcel
	var ops []storetype.Op
	now := m.from.now()
	for _, p := range batch {
		if p.seal != nil {
			ready = append(ready, p)
			continue
		}
		op := storetype.Op{Old: p.rec, New: storetype.Record{State: meta.SealState(&p.rec, m.move.ID, now)}}
		due := clock.FromTime(p.rec.Due)
		dueSoon := due != 0 && due < now+sealedSoon
		if dueSoon && !strings.HasPrefix(p.rec.Queue, keyspace.TaskMark) {
			op.New.Queue = keyspace.SealedQueue
			op.New.Due = now.Time()
		}
		if simswitch.BreakSeal && p.isJob() && p.state.Transit.OrZero().Arrived == 0 {
			op.New = p.rec
		}
		ops = append(ops, op)
		unsealed = append(unsealed, p)
	}

	results, err := m.from.Apply(ctx, ops)
	if err != nil {
		return nil, err
	}
	for i, p := range unsealed {
		if results[i].Err != nil {
			m.retryLater(p.rec.Key, "")
			continue
		}
		p.seal = &meta.Seal{Move: m.move.ID, At: now}
		ready = append(ready, p)
	}
	return ready, nil
}

// prepare adapts a job to the target. The fire times that the handover has delayed are not
// misfires, unless the migrator was down for more than a minute.
func (m *migrator) prepare(a *arrival) error {
	now, sealed := m.to.now(), a.from.seal.At
	// A job keeps an old epoch if its fire times from before a rollback are still to be skipped.
	if a.state.Epoch == m.from.Epoch || !a.state.WaitedBy(sealed-1) {
		a.state.Epoch = m.to.Epoch
	}

	until := min(now, sealed+clock.Minute) + clock.Second
	if a.state.Cursor != 0 && a.state.Cursor <= until {
		t := &step.Transit{Arrived: m.move.ID, From: sealed - clock.Second, To: until}
		for _, old := range []step.Transit{a.from.state.Transit.OrZero(), a.state.Transit.OrZero()} {
			if old.From != 0 {
				t.From = min(t.From, old.From)
				t.To = max(t.To, old.To)
			}
		}
		a.state.Transit = t
	}
	return nil
}

// retryLater adds a key to the pending keys. reason describes what must end first,
// if anything.
func (m *migrator) retryLater(key, reason string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pending[key] = cmp.Or(reason, m.pending[key])
}

// takePending removes and returns the pending keys.
func (m *migrator) takePending() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys := slices.Sorted(maps.Keys(m.pending))
	clear(m.pending)
	return keys
}
