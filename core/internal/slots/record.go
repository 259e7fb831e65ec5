package slots

import (
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// A record is the pod's knowledge of the stored record of a group, or of a queue's rate.
type record struct {
	name   string
	state  semaphore.State // as of the latest successful write
	unused int             // see semaphore.Member.Unused

	busy      bool          // a write is in flight
	failed    bool          // the latest write has failed
	uncertain bool          // state may be wrong, after a lost response or a failover
	outdated  bool          // the result of the write in flight may be wrong too
	pollAt    time.Duration // when the record is read again if nothing changes
}

func (r *record) distrust() {
	r.uncertain = true
	r.outdated = r.busy
	r.pollAt = 0
}

// A Write replaces the pod's entry in one record. One goroutine may own it while it is in flight.
type Write struct {
	record *record
	member semaphore.Member
	force  bool // write even if the record seems to be up to date
	sentAt time.Duration

	group    *group     // nil for a queue
	asked    []*Request // all pending requests, including those that are not sent
	requests []semaphore.Request

	rate    *queueRate // nil for a group
	permits semaphore.PermitRequest

	stored         semaphore.State
	moving         bool     // the store takes part in a migration
	granted        []string // the jobs that received a slot
	grantedPermits int
	written        bool // false if a read was enough
	err            error
}

// A Batch holds the writes that are sent together.
type Batch struct {
	Writes []*Write

	id int // a stripe, commonBatch or rateBatch
}

// newWrite returns a write whose entry the caller completes.
func (t *Table) newWrite(r *record) Write {
	member := semaphore.Member{Pod: t.config.Member, Session: t.session, Unused: r.unused}
	return Write{record: r, member: member, force: r.uncertain, sentAt: t.now.Mono}
}

// Key returns the key of the record.
func (w *Write) Key() string { return keyspace.GroupPrefix + w.record.name }

// An Env holds what a write needs to know at the time at which it has read its record.
type Env struct {
	Now       clock.Micros
	ClockLag  clock.Micros // see semaphore.Member.ClockLag
	Move      *meta.Move
	Alive     func(session string) step.Liveness
	Suspected func(session string) bool
}

// Op returns the operation that applies the write to the stored record, or nil if none is needed. It is
// called again after a conflict.
func (w *Write) Op(rec *storetype.Record, env *Env) *storetype.Op {
	old, err := semaphore.Decode(rec)
	if err != nil {
		w.err = err // an unreadable record must not fail the batch
		return nil
	}
	old.EndMove(env.Move)
	w.moving = !env.Move.HasAllJobs()
	w.member.ClockLag = env.ClockLag
	w.grant(&old, env)
	next := &w.stored

	awaitsSource := old.Awaited(env.Move) && env.Move.Incoming()
	requestsHandover := awaitsSource && len(w.requests)+w.member.Demand.Permits > 0 && rec.Due.IsZero()
	unchanged := len(w.granted)+w.grantedPermits == 0 && !next.Widens(&old.StartLogs) && old.SameMembers(next)
	if !w.force && unchanged && !requestsHandover {
		return nil
	}

	w.written = true
	op := storeio.Rewrite(rec, format.MarshalPlain(next))
	op.Announce = next.ConcernsOthers(&old, w.member.Pod)
	if requestsHandover {
		op.New.Queue = keyspace.IncomingQueue
		op.New.Due = env.Now.Time()
	}
	return op
}

func (w *Write) grant(old *semaphore.State, env *Env) {
	member, requests := w.member, w.requests
	if old.Closed != 0 || old.Awaited(env.Move) { // the other store of a migration grants the slots
		member.Demand = semaphore.Demand{}
		requests = nil
	}
	if w.group != nil {
		w.stored, w.granted = old.Grant(member, requests, env.Now, env.Alive)
		return
	}
	w.permits.Member = member
	w.permits.Alive = env.Alive
	w.permits.Suspected = env.Suspected
	w.stored, w.grantedPermits = old.GrantPermits(&w.permits, env.Now)
}

// retryAfter is the pause after a failed write.
const retryAfter = semaphore.Poll / 4

// Handle processes the result of a batch. err is the error of the store call.
func (t *Table) Handle(b *Batch, err error) {
	t.batches[b.id]--
	for _, w := range b.Writes {
		r := w.record
		// Other pods free the slots of a lost session, so those slots must not be used.
		r.failed = err != nil || w.err != nil || w.member.Session != t.session
		r.uncertain = r.failed || r.outdated
		r.busy = false
		r.outdated = false
		if !r.failed {
			r.state = w.stored
		}
		if w.group != nil {
			t.handleGroupWrite(w)
		} else {
			t.handleRateWrite(w)
		}
	}
}
