package pod

import (
	"cmp"
	"context"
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

// A groupWrite replaces the pod's entry in the record of one group, or in that of a queue's rate.
type groupWrite struct {
	name     string
	group    *heldGroup // nil for a queue
	member   semaphore.Member
	requests []semaphore.Request
	answers  []*pendingSlotRequest // all pending requests, including those that are not sent
	sentAt   time.Duration
	force    bool // write even if the record seems to be up to date

	queueRate semaphore.Override
	pause     time.Duration // see semaphore.PermitRequest

	stored  semaphore.State
	moving  bool     // the store takes part in a migration
	granted []string // the jobs that received a slot
	permits int      // granted in a queue
	written bool     // false if a read was enough
	err     error
}

// writeGroups performs a batch of writes, and stores the result in each.
func (pod *Pod) writeGroups(writes ...*groupWrite) {
	ctx, cancel := context.WithTimeout(pod.base, pod.opts.SessionTTL/2)
	defer cancel()
	keys := make([]string, len(writes))
	for i, write := range writes {
		keys[i] = keyspace.GroupPrefix + write.name
	}
	err := pod.client.Update(ctx, storeio.Update{
		Keys:   keys,
		Guard:  storeio.SharedByFleets,
		Server: pod.shared.serverName,
		Change: func(i int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
			return pod.groupOp(writes[i], rec, move), nil
		},
	})
	for _, write := range writes {
		write.err = cmp.Or(write.err, err)
	}
}

// groupOp returns the operation that applies a write to a group's record, or nil if none is needed.
func (pod *Pod) groupOp(write *groupWrite, rec *storetype.Record, move *meta.Move) *storetype.Op {
	old, err := semaphore.Decode(rec)
	if err != nil {
		write.err = err // an unreadable record must not fail the batch
		return nil
	}
	old.EndMove(move)
	write.moving = !move.HasAllJobs()
	now := pod.clock.Now()
	if !pod.clock.Synced() { // delayed heartbeats can pull the estimate behind a correct wall clock
		write.member.ClockLag = max(0, min(now.Skew(), clock.Second))
	}
	pod.grant(write, &old, move, now.Store)
	next := &write.stored

	awaitsSource := old.Awaited(move) && move.Incoming()
	requestsHandover := awaitsSource && len(write.requests)+write.member.Demand.Permits > 0 && rec.Due.IsZero()
	unchanged := len(write.granted)+write.permits == 0 && !next.Widens(&old.StartLogs) && old.SameMembers(next)
	if !write.force && unchanged && !requestsHandover {
		return nil
	}

	write.written = true
	op := storeio.Rewrite(rec, format.MarshalPlain(next))
	op.Announce = next.ConcernsOthers(&old, write.member.Pod)
	if requestsHandover {
		op.New.Queue = keyspace.IncomingQueue
		op.New.Due = pod.clock.StoreTime().Time()
	}
	return op
}

// grant computes the result of a write.
func (pod *Pod) grant(write *groupWrite, old *semaphore.State, move *meta.Move, now clock.Micros) {
	member, requests := write.member, write.requests
	if old.Closed != 0 || old.Awaited(move) { // the other store of a migration grants the slots
		member.Demand = semaphore.Demand{}
		requests = nil
	}
	if write.group != nil {
		write.stored, write.granted = old.Grant(member, requests, now, pod.liveness)
		return
	}
	request := semaphore.PermitRequest{
		Member:    member,
		Override:  write.queueRate,
		Pause:     write.pause,
		Alive:     pod.liveness,
		Suspected: pod.shared.view.Load().Suspected,
	}
	write.stored, write.permits = old.GrantPermits(&request, now)
}

// liveness returns the liveness of a session. Any goroutine may call it.
func (pod *Pod) liveness(session string) step.Liveness {
	return pod.fleet.sessions.LivenessIn(pod.shared.view.Load(), session)
}
