package core

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
)

// restoreDump writes the items of a dump to the store.
func restoreDump(ctx context.Context, host transferHost, items iter.Seq2[Item, error], o LoadOptions) (Loaded, error) {
	r := &restorer{opts: o, calendars: map[string][]byte{}}
	if err := r.run(ctx, host, items); err != nil {
		return Loaded{}, err
	}
	return Loaded{Jobs: int(r.jobs.Load()), Kept: int(r.kept.Load()), Omitted: strings.Join(r.omitted, "\n")}, nil
}

// A restorer carries out one call of Load. It treats the dump as the source of a move (R33).
type restorer struct {
	*receiver

	opts      LoadOptions
	calendars map[string][]byte
	omitted   []string
	jobs      atomic.Int64
	reported  atomic.Int64 // when the progress was last stored
}

func (r *restorer) run(ctx context.Context, host transferHost, items iter.Seq2[Item, error]) error {
	e, err := newEndpoint(ctx, host)
	if err != nil {
		return err
	}
	mv, err := r.begin(ctx, e)
	if err != nil {
		return err
	}
	r.opts.Merge = r.opts.Merge || mv.Merge // an interrupted merge continues as a merge
	if r.receiver, err = newReceiver(ctx, e, mv, r.prepare); err != nil {
		return err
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
	sleep(ctx, moveSettle) // see migrator.close
	return e.finish(ctx, mv.ID, r.calendars)
}

// conclude adds the restore to the audit log. After a merge, it also lets the sets remove the jobs that
// have come back but are no longer declared.
func (r *restorer) conclude(ctx context.Context) error {
	kept := r.kept.Load()
	detail := fmt.Sprintf("from %s; jobs added: %d", r.opts.Name, r.jobs.Load()-kept)
	if !r.opts.Merge {
		return r.host.Audit(ctx, "restored", detail)
	}
	for page, err := range r.pages(ctx, ListQuery{Prefix: syncPrefix}) {
		if err == nil {
			err = r.update(ctx, update{known: page, guard: unguarded, change: markPartial})
		}
		if err != nil {
			return err
		}
	}
	return r.host.Audit(ctx, "merged", fmt.Sprintf("%s, kept: %d", detail, kept))
}

// begin checks the store and records the restore in it.
func (r *restorer) begin(ctx context.Context, e *endpoint) (*move, error) {
	old, err := e.readMove(ctx)
	switch {
	case err != nil:
		return nil, err
	case old != nil && old.Role == MigrationRestore && old.Peer == r.opts.Name && !old.Tidied:
		return old, nil
	case old.active() && old.keepsCopies():
		return nil, fmt.Errorf("%w: it is %s; finish that, or run belfry migrate --abandon", ErrMigrating, old.describe())
	case old.active() && old.Role != MigrationStandby && !r.opts.Merge:
		return nil, fmt.Errorf("%w: it is %s; finish that, or use --merge to add the missing jobs from this backup instead", ErrMigrating, old.describe())
	case old.gone() && !r.opts.Merge:
		return nil, fmt.Errorf("%w, and this backend holds their sealed copies; empty it first, or use --merge to replace the copies", old.errMigrated())
	}
	own, err := e.firstOwnJob(ctx)
	if err != nil {
		return nil, err
	}
	if own != "" && !r.opts.Merge {
		return nil, fmt.Errorf("the job %q %w in the backend; restore into an empty backend, or use --merge to add only the missing jobs", own, ErrExists)
	}
	mv := &move{
		ID: max(e.now(), old.id()+1), Role: MigrationRestore, Peer: r.opts.Name, Merge: r.opts.Merge,
		Total: r.opts.Total, Updated: e.now(), OldSeals: old.hasSeals(),
	}
	if own == "" {
		mv.Into = e.epoch
	}
	if !old.outgoing() {
		mv.Origin = old.origin()
	}
	if err := e.startMove(ctx, old.id(), mv); err != nil {
		return nil, err
	}
	sleep(ctx, moveSettle) // pods must know that a missing downstream job may still arrive
	return mv, ctx.Err()
}

// hasSeals reports whether the store may hold seals.
func (m *move) hasSeals() bool { return m != nil && (m.Role == MigrationSource || m.OldSeals) }

// firstOwnJob returns the ID of a job for which isOwnJob is true, or "" if there is none.
func (e *endpoint) firstOwnJob(ctx context.Context) (string, error) {
	for page, err := range e.pages(ctx, ListQuery{Prefix: jobPrefix}) {
		if err != nil {
			return "", err
		}
		if i := slices.IndexFunc(page, func(rec Record) bool { return isOwnJob(&rec) }); i >= 0 {
			return strings.TrimPrefix(page[i].Key, jobPrefix), nil
		}
	}
	return "", nil
}

// isOwnJob reports whether a record is a job that exists in its store regardless of any move.
func isOwnJob(rec *Record) bool {
	p := newParcel(rec)
	return p.seal == nil && !p.deleted() && !p.st.Transit.waits()
}

// jobBatches returns an iterator over batches of the jobs. It writes all other items itself, so that
// they are in the store before the jobs that follow them.
func (r *restorer) jobBatches(ctx context.Context, items iter.Seq2[Item, error]) iter.Seq2[[]*parcel, error] {
	return func(yield func([]*parcel, error) bool) {
		var batch []*parcel
		size := 0
		flush := func() bool {
			full := batch
			if batch, size = nil, 0; len(full) == 0 || full[0].isJob() {
				return yield(full, nil)
			}
			return yield(nil, r.receive(ctx, full))
		}
		for it, err := range items {
			if err != nil {
				yield(nil, err)
				return
			}
			if it.Record.Key == "" {
				r.incidents.add(it.History)
				continue
			}
			p := r.parcelOf(&it)
			if handled, err := r.receiveControl(ctx, &p.rec); err != nil {
				yield(nil, err)
				return
			} else if handled {
				continue
			}
			if len(batch) > 0 && (len(batch) == transferBatch || size > transferBatchBytes || p.isJob() != batch[0].isJob()) && !flush() {
				return
			}
			batch, size = append(batch, p), size+opSize(&Op{New: p.rec, History: p.history})
		}
		flush()
	}
}

// receiveControl handles the records of holds, cordons and tokens, and reports whether rec needs no
// further write. A merge leaves those records out.
func (r *restorer) receiveControl(ctx context.Context, rec *Record) (handled bool, err error) {
	switch {
	case rec.Key == maintenanceKey && r.opts.Merge:
		return true, r.omitMaintenance(ctx, rec)
	case rec.Key == maintenanceKey:
		return true, r.receiveMaintenance(ctx, rec)
	case strings.HasPrefix(rec.Key, tokenPrefix) && r.opts.Merge:
		return true, r.omitToken(ctx, rec)
	}
	return false, nil
}

// omitMaintenance notes the holds and cordons in rec that are not in effect in the store.
func (r *restorer) omitMaintenance(ctx context.Context, rec *Record) error {
	own, err := query(ctx, r.conn, func(ctx context.Context, client *storeCalls) (Maintenance, error) {
		m, _, err := readMaintenance(ctx, client)
		return m, err
	}, r.calls)
	dumped, _ := decodeShared[Maintenance](rec, nil) // an unreadable record is left out too
	dumped.dropEnded(r.now())
	for _, h := range dumped.Holds {
		if !own.holds(h.Queue, r.now()) {
			r.omitted = append(r.omitted, fmt.Sprintf("hold %q on %s", h.Reason, describeScope(h.Queue)))
		}
	}
	for _, c := range dumped.Cordons {
		if !own.cordons(c.Pod) {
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
func (r *restorer) omitToken(ctx context.Context, rec *Record) error {
	own, err := r.get(ctx, GetQuery{Keys: []string{rec.Key}})
	if err == nil && r.host.ValidToken(rec, r.now().time()) && r.occupant(&own[0]) == vacant {
		r.omitted = append(r.omitted, "token "+strings.TrimPrefix(rec.Key, tokenPrefix))
	}
	return err
}

// parcelOf returns the parcel for an item. It frees the locks and group slots of the old pods.
func (r *restorer) parcelOf(it *Item) *parcel {
	p := newParcel(&it.Record)
	p.history, p.rec.Version = it.History, 1
	switch key := p.rec.Key; {
	case strings.HasPrefix(key, calendarPrefix):
		r.calendars[key] = p.rec.Spec
	case strings.HasPrefix(key, lockPrefix):
		if ls, err := decodeLock(p.rec.State); err == nil {
			p.rec = Record{Key: key, Stripe: p.rec.Stripe, State: marshalPlain(&lockState{Format: formatVersion, Token: max(ls.Token, r.tokenFloor())})}
		}
	case strings.HasPrefix(key, groupPrefix):
		if gs, err := decodeGroup(&p.rec); err == nil {
			p.rec = Record{Key: key, Stripe: p.rec.Stripe, State: marshalPlain(&groupState{Format: formatVersion, Starts: gs.Starts})}
		}
	}
	return p
}

// tokenFloor returns the highest fencing token that the dumped store can have issued. It returns 0
// if this store's clock, from which new tokens are derived, is ahead of that.
func (r *restorer) tokenFloor() uint64 {
	if old := microsOf(r.opts.OldTime); old > r.now() {
		return uint64(old) //nolint:gosec // the value is positive
	}
	return 0
}

func (r *restorer) write(ctx context.Context, jobs []*parcel) error {
	if err := r.receive(ctx, jobs); err != nil {
		return err
	}
	done := r.jobs.Add(int64(len(slices.DeleteFunc(jobs, (*parcel).deleted))))
	now := r.now()
	if last := r.reported.Load(); now-micros(last) < progressInterval || !r.reported.CompareAndSwap(last, int64(now)) {
		return nil
	}
	return r.editMove(ctx, r.move.ID, func(mv *move) error {
		mv.Updated, mv.Moved = now, int(done)
		return nil
	})
}

// prepare ends the runs of the old pods, and skips the fire times that have passed.
func (r *restorer) prepare(a *arrival) error {
	a.st.Token, a.st.Epoch = max(a.st.Token, r.tokenFloor()), r.epoch
	var events []event
	if !r.opts.RunMissed && (a.st.waitedBy(r.now()) || a.st.Mode == modePaused && a.st.Until != 0) {
		events = []event{{typ: evSkipPassed, until: r.now(), reason: "restored from a backup"}}
	}
	if events == nil && !slices.ContainsFunc(a.st.Runs, func(r run) bool { return r.Claim != "" }) {
		return nil
	}
	if before := *a; r.advance(a, dead, events...) != nil { // a pod may be able to read the definition
		if *a = before; events != nil {
			a.st.Epoch = "backup" // the pod then skips the fire times, as after a rollback
		}
	}
	return nil
}
