package pod

import (
	"context"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/duty"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// groupRecords performs the store calls for package slots. Any goroutine may use it, except for expire.
type groupRecords struct {
	member  string
	client  *storeio.Client
	status  *Status
	timeout time.Duration
	found   func(name string) // passes a group with an entry of this pod to slots.Table.Found

	idle map[string]uint64 // the versions of the records that looked idle in the previous pass of expire
}

func (g *groupRecords) write(ctx context.Context, batch *slots.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	keys := make([]string, len(batch.Writes))
	for i, write := range batch.Writes {
		keys[i] = write.Key()
	}
	return g.update(ctx, keys, func(i int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
		now := g.client.Clock.Now()
		env := slots.Env{Now: now.Store, Move: move, Alive: g.status.Liveness, Suspected: g.status.finder.View().Suspected}
		if !g.client.Clock.Synced() { // delayed heartbeats can pull the estimate behind a correct wall clock
			env.ClockLag = max(0, min(now.Skew(), clock.Second))
		}
		return batch.Writes[i].Op(rec, &env), nil
	})
}

func (g *groupRecords) update(ctx context.Context, keys []string, change func(int, *storetype.Record, *meta.Move) (*storetype.Op, error)) error {
	return g.client.Update(ctx, storeio.Update{Keys: keys, Guard: storeio.SharedByFleets, Server: g.status.Store.Server, Change: change})
}

// list reports the groups that have an entry of this pod, and yields the idle records of each page.
func (g *groupRecords) list(ctx context.Context, read storeio.ReadFunc[storetype.ListQuery, storetype.Record], idle func([]storetype.Record)) {
	for page, err := range storeio.ListPages(ctx, read, storetype.ListQuery{Prefix: keyspace.GroupPrefix, Limit: storeio.PageSize}) {
		if err != nil {
			return // other calls report an unreachable store
		}
		var unused []storetype.Record
		for i := range page {
			switch group, err := semaphore.Decode(&page[i]); {
			case err != nil: // left to a pod that can read it
			case group.Member(g.member).Pod != "":
				g.found(strings.TrimPrefix(page[i].Key, keyspace.GroupPrefix))
			case len(group.Shared) > 0 && g.anyHold(): // the rates may apply to runs that are on hold
			case group.Idle(g.client.Clock.StoreTime(), g.status.Liveness):
				unused = append(unused, page[i])
			}
		}
		idle(unused)
	}
}

func (g *groupRecords) anyHold() bool {
	maintenance := g.status.filter.Maintenance()
	return maintenance != nil && len(maintenance.Holds) > 0
}

// findRestored reports the entries of this pod after the store may have lost commits. A rollback can
// restore a slot or a request, which would block its group.
func (g *groupRecords) findRestored(ctx context.Context) {
	g.list(ctx, storeio.UntilAnswered(g.client.Store.List, g.timeout, g.status.sessions.Interval()), func([]storetype.Record) {})
}

// groupExpiryInterval is how long a group's record must stay unchanged before it is removed. An
// immediate removal would cost a write for each task, and would let a delayed write that creates
// the record succeed twice.
const groupExpiryInterval = time.Minute

// expire removes the records of idle groups, unless a migration needs them.
func (g *groupRecords) expire(ctx context.Context) time.Duration {
	previous := g.idle
	g.idle = map[string]uint64{}
	remove := func(_ int, rec *storetype.Record, move *meta.Move) (*storetype.Op, error) {
		if rec.Version != previous[rec.Key] || !move.HasAllJobs() {
			return storeio.NoWrite()
		}
		return &storetype.Op{Delete: true}, nil
	}
	g.list(ctx, g.client.Store.List, func(idle []storetype.Record) {
		var expired []string
		for i := range idle {
			if rec := &idle[i]; previous[rec.Key] == rec.Version {
				expired = append(expired, rec.Key)
			} else {
				g.idle[rec.Key] = rec.Version
			}
		}
		if len(expired) > 0 {
			_ = g.update(ctx, expired, remove) // a later pass tries again
		}
	})
	return duty.AfterInterval
}
