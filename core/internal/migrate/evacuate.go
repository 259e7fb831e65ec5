package migrate

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// An evacuation moves the records of an unfinished migration back from a store that accepts only
// reads and deletions. The full store keeps its old move. See "A full store" in DESIGN.md.

// canEvacuate reports whether the target expects the jobs of a source that can be evacuated.
func (m *migrator) canEvacuate() bool {
	source, target := m.sourceMove, m.targetMove
	if !source.Evacuable() || !target.Incoming() {
		return false
	}
	started := source.Outgoing() && source.ID == target.ID
	return started || target.AwaitsSource(source, m.from.Epoch)
}

// evacuate carries out the target's move with the given ID without writing to the source. It
// returns early, with finished set to false, if the source accepts writes again.
func (m *migrator) evacuate(ctx context.Context, id clock.Micros) (finished bool, err error) {
	var move meta.Move
	err = m.to.editMove(ctx, id, func(stored *meta.Move) error {
		stored.PeerFull = cmp.Or(stored.PeerFull, id)
		move = *stored
		return nil
	})
	if err != nil {
		return false, err
	}

	m.stopping = move.Stopping
	m.sessions.readOnly = true
	m.sessions.assumeDead = true // the store accepts neither heartbeats nor outcomes
	if err := m.attach(ctx, &move); err != nil {
		return false, err
	}
	if err := m.evacuateShared(ctx); err != nil {
		return false, err
	}

	progress := &rounds{migrator: m}
	for {
		left, err := m.evacuateAll(ctx)
		if err != nil {
			return false, err
		}
		if err := m.from.probe(ctx); !m.from.IsFull(err) {
			return false, err
		}
		if left == 0 {
			return true, m.finishEvacuation(ctx)
		}
		if err := progress.report(ctx); err != nil {
			return false, err
		}
		ctxtime.Sleep(ctx, sessionPoll)
	}
}

// probe returns an error if the store rejects writes. It changes nothing.
func (e *endpoint) probe(ctx context.Context) error {
	return e.updateKeys(ctx, []string{keyspace.MetaKey}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		return storeio.Rewrite(rec, rec.State), nil
	})
}

// evacuateShared moves the records that are not jobs, locks or groups. It only copies the holds,
// cordons and overrides, because they must govern the source's jobs until the last one has left.
func (m *migrator) evacuateShared(ctx context.Context) error {
	if m.move.Shared != 0 {
		return nil
	}
	for page, err := range m.from.sharedPages(ctx) {
		if err != nil {
			return err
		}
		var others []storetype.Record
		for i := range page {
			switch key := page[i].Key; {
			case isControl(key):
				err = m.copyMaintenance(ctx, newParcel(&page[i]))
			case !isLockOrGroup(key):
				others = append(others, page[i])
			}
		}
		if err == nil {
			_, err = m.evacuateRecords(ctx, others)
		}
		if err != nil {
			return err
		}
	}
	return m.markShared(ctx)
}

func (m *migrator) copyMaintenance(ctx context.Context, p *parcel) error {
	if p.seal != nil && !m.owes(p) {
		return nil
	}
	if err := m.receive(ctx, []*parcel{p}); err != nil {
		return err
	}
	return m.moveMaintenance(ctx)
}

// evacuateAll scans the source once, and returns the number of records that remain there. The other
// records move only after the last job.
func (m *migrator) evacuateAll(ctx context.Context) (left int, err error) {
	if err := m.confirm(ctx); err != nil { // stops a superseded migrator that has nothing to write
		return 0, err
	}
	m.takePending()
	if err := m.sessions.refresh(ctx, m.from); err != nil {
		return 0, err
	}
	left, err = m.scan(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Spec: true}, m.evacuateRecords)
	if err == nil && left == 0 {
		err = inParallel(ctx, 1, m.from.sharedPages(ctx), func(ctx context.Context, page []storetype.Record) error {
			n, err := m.evacuateRecords(ctx, page)
			left += n
			return err
		})
	}
	if err != nil {
		return 0, err
	}
	return left, m.collectAll(ctx)
}

// evacuateRecords moves records out of the source, and returns the number of those that remain
// there.
func (m *migrator) evacuateRecords(ctx context.Context, recs []storetype.Record) (left int, err error) {
	var parcels []*parcel
	movable := map[*parcel]storetype.Record{} // as stored, which differs from the parcel if there is a seal
	var saved []storetype.Record              // the target has everything that it needs from these records
	for i := range recs {
		p := newParcel(&recs[i])
		reason := "" // why the record must stay
		switch key := p.rec.Key; {
		case strings.HasPrefix(key, keyspace.LockPrefix):
			reason, err = m.saveLock(ctx, &recs[i])
		case strings.HasPrefix(key, keyspace.GroupPrefix):
			reason, err = m.saveGroup(ctx, &recs[i])
		case p.seal == nil || m.owes(p):
			reason = m.busy(p, m.from.now())
			if reason == "" {
				parcels = append(parcels, p)
				movable[p] = recs[i]
				continue
			}
		}
		switch {
		case err != nil:
			return 0, err
		case reason != "":
			m.retryLater(p.rec.Key, reason)
		default:
			saved = append(saved, recs[i])
		}
	}

	var keys []string
	for batch, err := range m.from.withHistory(ctx, parcels) {
		if err == nil {
			batch, err = m.deposit(ctx, batch)
		}
		if err != nil {
			return 0, err
		}
		for _, p := range batch {
			keys = append(keys, p.rec.Key)
			saved = append(saved, movable[p])
		}
	}

	deleted, err := m.from.deleteUnchanged(ctx, saved)
	if err != nil {
		return 0, err
	}
	return len(recs) - deleted, m.collect(ctx, keys)
}

// deleteUnchanged deletes the records that still have the given versions, and returns their number.
func (e *endpoint) deleteUnchanged(ctx context.Context, recs []storetype.Record) (int, error) {
	ops := make([]storetype.Op, len(recs))
	for i := range recs {
		ops[i] = storetype.Op{Old: recs[i], Delete: true}
	}
	results, err := e.Apply(ctx, ops)
	return len(slices.DeleteFunc(results, func(r storetype.Result) bool { return r.Err != nil })), err
}

// saveLock copies the fencing token of a free lock to the target, where the lock becomes available
// when the move finishes. If the lock is in use, saveLock describes it instead.
func (m *migrator) saveLock(ctx context.Context, rec *storetype.Record) (inUse string, err error) {
	source, err := records.DecodeLock(rec.State)
	if err != nil {
		return "", err
	}
	if m.lockInUse(&source, &m.sessions, m.from.now()) {
		return describeLock(rec.Key, source.Pod), nil
	}
	return "", m.to.updateKeys(ctx, []string{rec.Key}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		lock, _, err := m.decodeLocks(rec, &storetype.Record{})
		if err != nil || lock.Token >= source.Token {
			return nil, err
		}
		if lock.IsAway(m.move) {
			lock.Away = m.move.ID
		}
		lock.Format = format.Version
		lock.Token = source.Token
		return storeio.Rewrite(rec, format.MarshalPlain(&lock)), nil
	})
}

// saveGroup copies the rate-limit window of an idle group to the target, where the group opens when
// the move finishes. If the group is in use, saveGroup describes it instead.
func (m *migrator) saveGroup(ctx context.Context, rec *storetype.Record) (inUse string, err error) {
	source, err := semaphore.Decode(rec)
	if err != nil {
		return "", err
	}
	for _, member := range source.Pods {
		if pod, live := m.sessions.pod(member.Session); live && len(member.Jobs) > 0 {
			return "group " + strings.TrimPrefix(rec.Key, keyspace.GroupPrefix) + " on pod " + pod, nil
		}
	}
	return "", m.to.updateKeys(ctx, []string{rec.Key}, func(_ int, rec *storetype.Record) (*storetype.Op, error) {
		group, err := m.decodeGroup(rec)
		if err != nil || source.IsEmpty() {
			return nil, err
		}
		group.Format = format.Version
		group.Merge(&source.StartLogs)
		return storeio.Rewrite(rec, format.MarshalPlain(&group)), nil
	})
}

// finishEvacuation finishes the move in the target alone.
func (m *migrator) finishEvacuation(ctx context.Context) error {
	if err := m.confirm(ctx); err != nil {
		return err
	}
	if err := copyMissingIncidents(ctx, m.from, m.to); err != nil {
		return err
	}
	if err := m.audit(ctx); err != nil {
		return err
	}

	calendars := map[string][]byte{} // the source's versions are gone, so each calendar counts as changed
	for page, err := range m.to.pages(ctx, storetype.ListQuery{Prefix: keyspace.CalendarPrefix}) {
		if err != nil {
			return err
		}
		for i := range page {
			if !meta.IsSealed(page[i].State) {
				calendars[page[i].Key] = nil
			}
		}
	}

	m.plan.Warnings = append(m.plan.Warnings, "the source is full, so it cannot record that its jobs have left; "+
		"empty it, or run the command again once it has free space")
	return m.to.finish(ctx, m.move.ID, calendars)
}
