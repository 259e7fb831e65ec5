package pod_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A leaseStore forgets sessions, as etcd does when their leases expire during an outage.
type leaseStore struct {
	recoveringStore

	forgotten *sync.Map // IDs of the sessions whose leases have expired
}

func (l leaseStore) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	if _, gone := l.forgotten.Load(s.ID); gone && !l.cut.Load() {
		return core.Session{}, core.ErrSessionLost
	}
	return l.disconnectableStore.RenewSession(ctx, s)
}

func (l leaseStore) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := l.disconnectableStore.Sessions(ctx)
	return slices.DeleteFunc(all, func(s core.Session) bool {
		_, gone := l.forgotten.Load(s.ID)
		return gone && !s.Ended
	}), err
}

// After an outage in which all leases expired, each pod transfers its claims to its new session
// before another pod declares the old session dead. The pods reconnect one after another, and one
// pod's runs end meanwhile.
func TestHeavy_OutageThatExpiresLeasesRepeatsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var forgotten sync.Map
		cut, writesDown := make([]atomic.Bool, 4), make([]atomic.Bool, 4)
		for i := range cut {
			takes := 5 * time.Minute
			if i == len(cut)-1 {
				takes = 20 * time.Second
			}
			store := leaseStore{recoveringStore{&disconnectableStore{c.Store.Connect(), &cut[i]}, &writesDown[i]}, &forgotten}
			c.StartWith(store, core.Options{Name: fmt.Sprint("pod-", i), Concurrency: 12}, func(context.Context, core.Run) error {
				time.Sleep(takes)
				return nil
			})
		}
		time.Sleep(2 * time.Second)
		const tasks = 40
		for i := range tasks {
			c.Put(core.Job{ID: fmt.Sprint("job-", i), Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun})
		}
		time.Sleep(5 * time.Second)
		for i, p := range c.Pods {
			forgotten.Store(p.Session(), true)
			cut[i].Store(true)
			writesDown[i].Store(true)
		}
		time.Sleep(time.Minute)
		for i := range cut {
			cut[i].Store(false)
			time.Sleep(time.Second) // the pod learns that its old session is gone
			writesDown[i].Store(false)
		}
		time.Sleep(3 * time.Second) // the old sessions are not dead yet
		for i := range tasks {
			for _, run := range c.Job(fmt.Sprint("job-", i)).Pending {
				if _, old := forgotten.Load(run.Session); old {
					t.Errorf("the claim of %v is still under its pod's old session", run.Trigger)
				}
			}
		}
		time.Sleep(15 * time.Minute)
		for i := range tasks {
			id := fmt.Sprint("job-", i)
			if starts, counts := len(c.Ran(id)), c.Job(id).Counts; starts != 1 || counts.Succeeded != 1 {
				t.Errorf("%s started %d times: %+v", id, starts, counts)
			}
		}
	})
}

// A shardStore can lose access to the job records while its sessions keep working. A
// Redis Cluster behaves in this way when one of its primaries is down.
type shardStore struct {
	*memory.Store

	readsDown, writesDown *atomic.Bool
}

func (s shardStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.writesDown.Load() && len(ops) > 0 {
		return core.Applied{}, errUnreachable
	}
	return s.Store.Apply(ctx, ops)
}

func (s shardStore) Due(ctx context.Context, q core.DueQuery) ([]core.Record, error) {
	if s.readsDown.Load() {
		return nil, errUnreachable
	}
	return s.Store.Due(ctx, q)
}

// A claim that has expired during an outage of its shard does not show that its pod has forgotten
// the run. The run's pod reconnects a little later than the other pod.
func TestOutageOfOneShardRepeatsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var down, ownerDown atomic.Bool
		slow := func(context.Context, core.Run) error {
			time.Sleep(5 * time.Minute)
			return nil
		}
		c.StartWith(shardStore{c.Store.Connect(), &down, &ownerDown}, core.Options{Name: "owner"}, slow)
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun})
		time.Sleep(2 * time.Second)
		c.StartWith(shardStore{c.Store.Connect(), &down, &down}, core.Options{Name: "other"}, slow)
		time.Sleep(2 * time.Second)
		down.Store(true)
		ownerDown.Store(true)
		time.Sleep(time.Minute)
		down.Store(false)
		time.Sleep(5 * time.Second)
		ownerDown.Store(false)
		time.Sleep(15 * time.Minute)
		if starts, counts := len(c.Ran("job")), c.Job("job").Counts; starts != 1 || counts.Succeeded != 1 {
			t.Errorf("the job started %d times: %+v", starts, counts)
		}
	})
}

// A recoveringStore is disconnected in an outage, and may then still reject writes to the job records.
type recoveringStore struct {
	*disconnectableStore

	writesDown *atomic.Bool
}

func (s recoveringStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	if s.writesDown.Load() && len(ops) > 0 {
		return core.Applied{}, errUnreachable
	}
	return s.disconnectableStore.Apply(ctx, ops)
}

// An outage ends all sessions, and the job's shard returns long after the rest of the store. The owner
// of the run cannot transfer its claim before the other pod declares the old session dead.
func TestClaimOutlastsItsSessionUntilItsShardReturns(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clustertest.New(t)
		defer c.StopAll()
		var cut, ownerDown, otherDown atomic.Bool
		slow := func(context.Context, core.Run) error {
			time.Sleep(5 * time.Minute)
			return nil
		}
		c.StartWith(recoveringStore{&disconnectableStore{c.Store.Connect(), &cut}, &ownerDown}, core.Options{Name: "owner"}, slow)
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun})
		time.Sleep(2 * time.Second)
		c.StartWith(recoveringStore{&disconnectableStore{c.Store.Connect(), &cut}, &otherDown}, core.Options{Name: "other"}, slow)
		time.Sleep(2 * time.Second)
		parts := []*atomic.Bool{&cut, &otherDown, &ownerDown}
		for _, down := range parts {
			down.Store(true)
		}
		for i, wait := range []time.Duration{time.Minute, time.Minute, 5 * time.Second} {
			time.Sleep(wait)
			parts[i].Store(false)
		}
		time.Sleep(15 * time.Minute)
		if starts, counts := len(c.Ran("job")), c.Job("job").Counts; starts != 1 || counts.Succeeded != 1 {
			t.Errorf("the job started %d times: %+v", starts, counts)
		}
	})
}
