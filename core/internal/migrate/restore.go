package migrate

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/records"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// Restore writes the items of a dump to the store.
func (host Host) Restore(ctx context.Context, items iter.Seq2[admintype.Item, error], options admintype.LoadOptions) (admintype.Loaded, error) {
	r := &restorer{options: options, calendars: map[string][]byte{}}
	if err := r.run(ctx, host, items); err != nil {
		return admintype.Loaded{}, err
	}
	loaded := admintype.Loaded{Jobs: int(r.jobs.Load()), Kept: int(r.keptJobs()), Omitted: strings.Join(r.omitted, "\n")}
	if gaps := (admintype.LoadGaps{Skipped: r.gaps.skippedRanges(), Restarted: r.gaps.restartedJobs()}); len(gaps.Skipped)+len(gaps.Restarted) > 0 {
		loaded.Gaps = &gaps
	}
	return loaded, nil
}

// A restorer carries out one call of [Host.Restore]. It treats the dump as the source of a move (R33).
type restorer struct {
	*receiver

	options   admintype.LoadOptions
	calendars map[string][]byte
	omitted   []string
	jobs      atomic.Int64
	reported  atomic.Int64 // when the progress was last stored
}

func (r *restorer) run(ctx context.Context, host Host, items iter.Seq2[admintype.Item, error]) error {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return err
	}
	e.gaps = newGapLog()
	move, err := r.begin(ctx, e)
	if err != nil {
		return err
	}
	e.fenceUntilEnded(move)
	r.options.Merge = r.options.Merge || move.Merge // an interrupted merge continues as a merge
	r.receiver, err = newReceiver(ctx, e, move, r.prepare)
	if err != nil {
		return err
	}
	r.redelivered = r.recallSkipped
	if !r.options.Merge {
		r.collide = r.meetStartup
		r.replacesUnused = true
	}

	if err := inParallel(ctx, transferWorkers, r.jobBatches(ctx, items), r.write); err != nil {
		return err
	}
	if err := r.incidents.flush(ctx, e); err != nil {
		return err
	}

	if err := r.conclude(ctx); err != nil {
		return err
	}
	ctxtime.Sleep(ctx, storeio.MoveSettle) // see migrator.close

	// After the finish, a pod could release a waiting job first, and its skips would go unreported.
	if err := e.releaseAll(ctx, move.ID); err != nil {
		return err
	}
	return e.finish(ctx, move.ID, r.calendars)
}

// keptJobs returns the number of dumped jobs that have kept their state in the store.
func (r *restorer) keptJobs() int64 { return r.kept.Load() + int64(len(r.gaps.restartedJobs())) }

// conclude adds the restore to the audit log. After a merge, it also lets the sets remove the jobs
// that have come back but are no longer declared.
func (r *restorer) conclude(ctx context.Context) error {
	kept := r.keptJobs()
	detail := fmt.Sprintf("from %s; jobs added: %d", r.options.Name, r.jobs.Load()-kept)
	if !r.options.Merge {
		return r.host.audit(ctx, "restored", detail)
	}
	for page, err := range r.pages(ctx, storetype.ListQuery{Prefix: keyspace.SyncPrefix}) {
		if err == nil {
			err = r.Update(ctx, storeio.Update{Known: page, Guard: storeio.Unguarded, Change: records.MarkPartial})
		}
		if err != nil {
			return err
		}
	}
	return r.host.audit(ctx, "merged", fmt.Sprintf("%s, kept: %d", detail, kept))
}

// jobBatches returns an iterator over batches of the jobs. It writes all other items itself, so
// that they are in the store before the jobs that follow them.
func (r *restorer) jobBatches(ctx context.Context, items iter.Seq2[admintype.Item, error]) iter.Seq2[[]*parcel, error] {
	return func(yield func([]*parcel, error) bool) {
		var batch []*parcel
		size := 0
		flush := func() bool {
			full := batch
			batch = nil
			size = 0
			if len(full) == 0 || full[0].isJob() {
				return yield(full, nil)
			}
			return yield(nil, r.receive(ctx, full))
		}

		for item, err := range items {
			if err != nil {
				yield(nil, err)
				return
			}
			if item.Record.Key == "" {
				r.incidents.add(item.History)
				continue
			}
			p := r.parcelOf(&item)
			handled, err := r.receiveControl(ctx, &p.rec)
			if err != nil {
				yield(nil, err)
				return
			}
			if handled {
				continue
			}

			if startsNewBatch(p, batch, size) {
				if more := flush(); !more {
					return
				}
			}
			batch = append(batch, p)
			size += storeio.OpSize(&storetype.Op{New: p.rec, History: p.history})
		}
		flush()
	}
}

// startsNewBatch reports whether next does not fit into a batch of the given size in bytes. A batch
// holds either only jobs or only other records.
func startsNewBatch(next *parcel, batch []*parcel, size int) bool {
	if len(batch) == 0 {
		return false
	}
	full := len(batch) == storeio.BatchRecords || size > storeio.BatchBytes
	return full || next.isJob() != batch[0].isJob()
}

// receiveControl handles the records of holds, cordons, overrides and tokens, and reports whether rec
// needs no further write. A merge leaves those records out.
func (r *restorer) receiveControl(ctx context.Context, rec *storetype.Record) (handled bool, err error) {
	switch {
	case rec.Key == keyspace.MaintenanceKey && r.options.Merge:
		return true, r.omitMaintenance(ctx, rec)
	case rec.Key == keyspace.MaintenanceKey:
		return true, r.restoreMaintenance(ctx, rec)
	case rec.Key == keyspace.OverridesKey && r.options.Merge:
		return true, r.omitOverrides(ctx, rec)
	case rec.Key == keyspace.OverridesKey:
		return true, r.receiveOverrides(ctx, rec)
	case strings.HasPrefix(rec.Key, keyspace.TokenPrefix) && r.options.Merge:
		return true, r.omitToken(ctx, rec)
	}
	return false, nil
}

// omitMaintenance notes the holds and cordons in rec that are not in effect in the store.
func (r *restorer) omitMaintenance(ctx context.Context, rec *storetype.Record) error {
	own, err := r.readMaintenance(ctx)
	dumped, _ := records.DecodeShared[records.Maintenance](rec, nil) // an unreadable record is left out too
	dumped.DropEnded(r.now())
	for _, h := range dumped.Holds {
		if !own.OnHold(h.Queue, r.now()) {
			r.omitted = append(r.omitted, fmt.Sprintf("hold %q on %s", h.Reason, describeScope(h.Queue)))
		}
	}
	for _, c := range dumped.Cordons {
		if !own.Cordoned(c.Pod) {
			r.omitted = append(r.omitted, "cordon of pod "+c.Pod)
		}
	}
	return err
}

// describeScope describes what a hold on the given queue covers.
func describeScope(queue string) string {
	if queue == "" {
		return "the whole fleet"
	}
	return "the queue " + queue
}

// omitToken notes the token in rec if it is valid and the store has no token with its name.
func (r *restorer) omitToken(ctx context.Context, rec *storetype.Record) error {
	own, err := r.Get(ctx, storetype.GetQuery{Keys: []string{rec.Key}})
	if err == nil && validToken(rec, r.now().Time()) && r.occupant(&own[0]) == vacant {
		r.omitted = append(r.omitted, "token "+strings.TrimPrefix(rec.Key, keyspace.TokenPrefix))
	}
	return err
}

// parcelOf returns the parcel for an item. It frees the locks and group slots of the old pods.
func (r *restorer) parcelOf(item *admintype.Item) *parcel {
	p := newParcel(&item.Record)
	p.history = item.History
	p.rec.Version = 1
	switch key := p.rec.Key; {
	case strings.HasPrefix(key, keyspace.CalendarPrefix):
		r.calendars[key] = p.rec.Spec
	case strings.HasPrefix(key, keyspace.LockPrefix):
		if lock, err := records.DecodeLock(p.rec.State); err == nil {
			p.rec = storetype.Record{
				Key:    key,
				Stripe: p.rec.Stripe,
				State:  format.MarshalPlain(&records.Lock{Format: format.Version, Token: max(lock.Token, r.tokenFloor())}),
			}
		}
	case strings.HasPrefix(key, keyspace.GroupPrefix):
		if group, err := semaphore.Decode(&p.rec); err == nil {
			p.rec = storetype.Record{
				Key:    key,
				Stripe: p.rec.Stripe,
				State:  format.MarshalPlain(&semaphore.State{Format: format.Version, StartLogs: group.StartLogs}),
			}
		}
	}
	return p
}

// tokenFloor returns the highest fencing token that the dumped store can have issued. It returns 0
// if this store's clock, from which new tokens are derived, is ahead of that.
func (r *restorer) tokenFloor() uint64 {
	if old := clock.FromTime(r.options.OldTime); old > r.now() {
		return uint64(old)
	}
	return 0
}

func (r *restorer) write(ctx context.Context, jobs []*parcel) error {
	if err := r.receive(ctx, jobs); err != nil {
		return err
	}
	done := r.jobs.Add(int64(len(slices.DeleteFunc(jobs, (*parcel).deleted))))

	now := r.now()
	last := r.reported.Load()
	if now-clock.Micros(last) < progressInterval {
		return nil
	}
	won := r.reported.CompareAndSwap(last, int64(now))
	if !won {
		return nil // another worker stores the progress
	}
	return r.editMove(ctx, r.move.ID, func(move *meta.Move) error {
		move.Updated = now
		move.Moved = int(done)
		return nil
	})
}

// prepare ends the runs of the old pods, and skips the fire times that have passed.
func (r *restorer) prepare(a *arrival) error {
	a.state.Token = max(a.state.Token, r.tokenFloor())
	a.state.Epoch = r.Epoch

	var events []step.Event
	timedPause := a.state.Mode == step.ModePaused && a.state.Until != 0
	skipPassed := !r.options.RunMissed && (a.state.WaitedBy(r.now()) || timedPause)
	if skipPassed {
		transit := a.state.Transit.OrZero()
		transit.SkippedUntil = r.now()
		a.state.Transit = &transit
		events = []step.Event{{Type: step.EventSkipPassed, Until: transit.SkippedUntil, Reason: "restored from a backup"}}
	}
	if events == nil && !a.state.HasClaim() {
		return nil
	}

	before := *a
	if err := r.advance(a, step.Dead, events...); err != nil { // a pod may be able to read the definition
		*a = before
		if events != nil {
			a.state.Epoch = "backup" // the pod then skips the fire times, as after a rollback
		}
	}
	return nil
}
