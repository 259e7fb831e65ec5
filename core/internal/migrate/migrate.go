package migrate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// MigrateTo checks both stores, and then moves everything from the host to the target. It always
// returns the plan.
func (host Host) MigrateTo(ctx context.Context, target Host, options admintype.MigrateOptions) (*admintype.MigrationPlan, error) {
	m := &migrator{options: options, plan: &admintype.MigrationPlan{}}
	m.sessions.assumeDead = options.AssumeDead
	if err := m.check(ctx, host, target); err != nil {
		return m.plan, err
	}
	if options.Confirm != nil {
		if err := options.Confirm(m.plan); err != nil {
			return m.plan, err
		}
	}
	if err := m.runDespiteFullStores(ctx); err != nil {
		return m.plan, err
	}
	return m.plan, m.warnOfMaintenance(ctx, m.to) // a hold may have begun or ended since the checks
}

// A migrator carries out one call of core.Run (R33). Everything that it needs to continue is in the
// two stores, and every step is a compare-and-set. Several migrators can therefore run at once.
type migrator struct {
	options  admintype.MigrateOptions
	plan     *admintype.MigrationPlan
	from, to *endpoint
	queues   []string // job queues of the source
	room     room
	held     []string // the plan's warnings about holds and cordons

	sourceMove, targetMove *meta.Move // as the checks or readMoves have read them

	*receiver // writes to the target

	stopping       bool      // the migrator is winding up the move
	full           *endpoint // the store to which the migrator only sends reads and deletions; usually nil
	moved          atomic.Int64
	incidentsRead  atomic.Int64 // when the source's incident log was last read
	sessions       sessionWatch // of the source
	targetSessions sessionWatch
	renewals       sync.Map // maps each leaseRenewal to the monotonic time when it was first seen

	mu      sync.Mutex
	pending map[string]string // keys to try again, each with a description if something must end first
	groups  map[string]bool   // keys of groups that have been handed over
}

const (
	transferWorkers  = 3 // batches in flight during a scan
	migrationRound   = 100 * time.Millisecond
	progressInterval = 2 * clock.Second // how often the progress is stored

	// migrationHorizon is how long before their due time jobs are moved ahead of the scan.
	migrationHorizon = 3 * clock.Second
)

func (m *migrator) run(ctx context.Context, action string) error {
	move := m.sourceMove
	if action == admintype.MigrateNothing {
		return m.finish(ctx, move)
	}
	if action != admintype.MigrateResume || move.Stopping {
		var err error
		move, err = m.start(ctx)
		if err != nil {
			return err
		}
	}

	if err := m.attach(ctx, move); err != nil {
		return err
	}
	if err := m.moveShared(ctx); err != nil {
		return err
	}
	if err := m.moveJobs(ctx); err != nil {
		return err
	}
	if err := m.audit(ctx); err != nil {
		return err
	}
	return m.finish(ctx, move)
}

// audit adds the migration to the target's audit log.
func (m *migrator) audit(ctx context.Context) error {
	return m.to.host.audit(ctx, "migrated", "from "+cmp.Or(m.options.SourceName, "another backend"))
}

// attach prepares the migrator to work on a move, and ties its writes to that move. It also delivers
// what an interrupted evacuation has left in escrow.
func (m *migrator) attach(ctx context.Context, move *meta.Move) (err error) {
	m.pending = map[string]string{}
	m.groups = map[string]bool{}
	m.moved.Store(int64(max(0, move.Total-m.plannedJobs())))
	m.receiver, err = newReceiver(ctx, m.to, move, m.prepare)
	if err != nil {
		return err
	}
	m.from.fence(m.confirm)
	m.to.fence(m.confirm)
	m.incidentsRead.Store(int64(m.from.now()))
	if err := m.incidents.read(ctx, m.from, 0); err != nil {
		return err
	}

	if target, err := m.to.readMove(ctx); err != nil || !target.Evacuating() {
		return err
	}
	ctxtime.Sleep(ctx, storeio.MoveSettle) // reads then reflect the deletions of an earlier migrator
	return m.collectAll(ctx)
}

// moveShared moves the records that are not jobs, such as calendars and the notification state.
func (m *migrator) moveShared(ctx context.Context) error {
	if m.move.Shared != 0 {
		return nil
	}
	ctxtime.Sleep(ctx, storeio.MoveSettle)
	for page, err := range m.from.sharedPages(ctx) {
		if err != nil {
			return err
		}
		page = slices.DeleteFunc(page, func(r storetype.Record) bool { return isLockOrGroup(r.Key) })
		if _, err := m.handOver(ctx, page); err != nil {
			return err
		}
	}
	for keys := m.takePending(); len(keys) > 0; keys = m.takePending() {
		if err := m.handOverKeys(ctx, keys); err != nil {
			return err
		}
	}

	if err := m.moveMaintenance(ctx); err != nil {
		return err
	}
	return m.markShared(ctx)
}

// markShared records that the records that are not jobs have moved.
func (m *migrator) markShared(ctx context.Context) error {
	next := *m.move
	next.Shared = m.from.now()
	m.move = &next
	// The target comes first, because a migrator that resumes the move reads the source's record.
	return m.editMoves(ctx, next.ID, func(move *meta.Move) { move.Shared = cmp.Or(move.Shared, next.Shared) }, m.to, m.from)
}

// moveJobs moves the jobs, the groups and the locks. A scan moves all records in key order.
// Meanwhile, short rounds move whatever cannot wait for the scan.
func (m *migrator) moveJobs(ctx context.Context) error {
	r := &rounds{migrator: m}
	if err := r.resumeSealed(ctx); err != nil {
		return err
	}
	if err := r.round(ctx); err != nil {
		return err
	}

	ctx, stop := context.WithCancelCause(ctx)
	var background sync.WaitGroup
	background.Go(func() { stop(r.run(ctx)) })
	err := m.scanAndClose(ctx, r)
	stop(err)
	background.Wait()
	if err != nil {
		return context.Cause(ctx)
	}
	return nil
}

func (m *migrator) scanAndClose(ctx context.Context, r *rounds) error {
	if _, err := m.scan(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix, Spec: true}, m.handOver); err != nil {
		return err
	}
	if err := r.awaitPending(ctx); err != nil {
		return err
	}
	return m.close(ctx, r)
}

// close verifies that the source has nothing left. It repeats its scans until they find every
// record sealed and present in the target.
//
// The wait before a scan has two purposes. A client that creates a record later notices Closing.
// And a pod that missed a job in the target before the job arrived does not yet see the move as
// finished.
func (m *migrator) close(ctx context.Context, r *rounds) error {
	if err := m.editBoth(ctx, m.move.ID, func(move *meta.Move) { move.Closing = true }); err != nil {
		return err
	}

	for found := 1; found > 0; {
		ctxtime.Sleep(ctx, storeio.MoveSettle)
		var err error
		found, err = m.scan(ctx, storetype.ListQuery{Prefix: keyspace.JobPrefix}, m.verify)
		if err != nil {
			return err
		}
		if err := errors.Join(r.awaitPending(ctx), m.collisionError()); err != nil {
			return err
		}
	}

	r.final.Store(true)
	for page, err := range m.from.sharedPages(ctx) {
		if err == nil {
			_, err = m.handOver(ctx, page)
		}
		if err != nil {
			return err
		}
	}
	if err := r.awaitPending(ctx); err != nil {
		return err
	}
	if err := m.collectAll(ctx); err != nil {
		return err
	}
	return copyMissingIncidents(ctx, m.from, m.to)
}

// scan passes the listed records to handle, and returns how many had not arrived in the target.
func (m *migrator) scan(ctx context.Context, query storetype.ListQuery, handle func(context.Context, []storetype.Record) (int, error)) (int, error) {
	var found atomic.Int64
	err := inParallel(ctx, transferWorkers, m.from.pages(ctx, query), func(ctx context.Context, page []storetype.Record) error {
		n, err := handle(ctx, page)
		found.Add(int64(n))
		return err
	})
	return int(found.Load()), err
}

// finish marks the move as finished, first in the source.
func (m *migrator) finish(ctx context.Context, move *meta.Move) error {
	err := m.from.editMove(ctx, move.ID, func(move *meta.Move) error {
		windingUp := move.Stopping && move.Active()
		if windingUp || !move.Outgoing() {
			return errSuperseded
		}
		if move.Finished == 0 {
			move.Finished = m.from.now()
			move.Moved = max(move.Total, int(m.moved.Load()))
			move.Waiting = nil
			move.Silent = false
		}
		return nil
	})
	if err != nil {
		return err
	}

	calendars := map[string][]byte{}
	for page, err := range m.from.pages(ctx, storetype.ListQuery{Prefix: keyspace.CalendarPrefix, Spec: true}) {
		if err != nil {
			return err
		}
		for i := range page {
			calendars[page[i].Key] = page[i].Spec
		}
	}
	return m.to.finish(ctx, move.ID, calendars)
}

func (m *migrator) editBoth(ctx context.Context, id clock.Micros, edit func(*meta.Move)) error {
	return m.editMoves(ctx, id, edit, m.from, m.to)
}

// editMoves changes a move in each of the stores, in the given order. It skips a full store.
func (m *migrator) editMoves(ctx context.Context, id clock.Micros, edit func(*meta.Move), stores ...*endpoint) error {
	for _, e := range stores {
		if e == m.full {
			continue
		}
		err := e.editMove(ctx, id, func(move *meta.Move) error {
			edit(move)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// recalling reports whether the migrator takes back the records that a full target has rejected.
func (m *migrator) recalling() bool { return m.full == m.to }

// plannedJobs returns the number of jobs that have to move, or 0 if m has no plan.
func (m *migrator) plannedJobs() int {
	if m.plan == nil {
		return 0
	}
	return m.plan.Jobs
}
