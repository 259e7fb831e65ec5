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
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// A leaseStore forgets sessions, as etcd does when their leases expire during an outage.
type leaseStore struct {
	*memory.Store

	forgotten *sync.Map // IDs of the sessions whose leases have expired
}

func (l leaseStore) RenewSession(ctx context.Context, s core.Session) (core.Session, error) {
	if _, gone := l.forgotten.Load(s.ID); gone {
		return core.Session{}, core.ErrSessionLost
	}
	return l.Store.RenewSession(ctx, s)
}

func (l leaseStore) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := l.Store.Sessions(ctx)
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
			store := faultstore.Wrap(leaseStore{c.Store.Connect(), &forgotten}, refuseWrites(&writesDown[i]), disconnect(&cut[i]))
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
		c.StartWith(connect(c, refuse(faultstore.Due, &down), refuseWrites(&ownerDown)), core.Options{Name: "owner"}, slow)
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun})
		time.Sleep(2 * time.Second)
		c.StartWith(connect(c, refuse(faultstore.Due, &down), refuseWrites(&down)), core.Options{Name: "other"}, slow)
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
		c.StartWith(connect(c, refuseWrites(&ownerDown), disconnect(&cut)), core.Options{Name: "owner"}, slow)
		c.Put(core.Job{ID: "job", Handler: "work", Schedule: core.At(time.Now().Add(time.Second)), Recover: core.RecoverRerun})
		time.Sleep(2 * time.Second)
		c.StartWith(connect(c, refuseWrites(&otherDown), disconnect(&cut)), core.Options{Name: "other"}, slow)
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
