package transfer_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
	"github.com/belfry-io/belfry/transfer"
)

// An outage is an old backend with two pods, the first of which runs a slow task, and a standby. Each
// old pod has its own route to the store, and the migrator has another.
type outage struct {
	t         *testing.T
	pods      [2]*site
	routeDown [2]atomic.Bool
	shardDown atomic.Bool // the pods can send heartbeats, but cannot write records
	standby   *site
	task      string
}

// partition fails all writes and heartbeats while down is set. Reads still succeed.
func partition(down *atomic.Bool) faultstore.Rule {
	return faultstore.Rule{Methods: faultstore.Apply | faultstore.OpenSession | faultstore.RenewSession, While: down, Refuse: errors.New("no route to host")}
}

// A leasedStore stops listing an open session once it has expired, as etcd does.
type leasedStore struct {
	core.Store

	expired *atomic.Bool
}

func (s leasedStore) Sessions(ctx context.Context) ([]core.Session, error) {
	all, err := s.Store.Sessions(ctx)
	return slices.DeleteFunc(all, func(session core.Session) bool { return s.expired.Load() && !session.Ended }), err
}

func newOutage(t *testing.T, queueOfSecondPod string) *outage {
	t.Helper()
	o := &outage{t: t, standby: newSite(t, core.Options{Standby: true}).start()}
	store := memory.New()
	for i, queue := range []string{core.DefaultQueue, queueOfSecondPod} {
		route := faultstore.Wrap(store.Connect(), partition(&o.routeDown[i]),
			faultstore.Rule{Methods: faultstore.Apply, While: &o.shardDown, Refuse: errors.New("the shard is down")})
		o.pods[i] = newSiteBehind(t, store, route, core.Options{Name: fmt.Sprint("old-", i), Queues: []string{queue}, SessionTTL: 5 * time.Second})
	}
	task, err := o.pods[0].start().Enqueue(t.Context(), core.Task{Handler: "work", Labels: map[string]string{"does": "slow"}})
	must(t, err)
	o.task = task.Job
	<-time.After(2 * time.Second)
	o.pods[1].start()
	return o
}

// cutOff takes all routes down after the given delay, and restores them one after the other.
func (o *outage) cutOff(delay, length time.Duration) {
	for i := range o.routeDown {
		time.AfterFunc(delay, func() { o.routeDown[i].Store(true) })
		time.AfterFunc(delay+length-time.Duration(i)*time.Second, func() { o.routeDown[i].Store(false) })
	}
}

func (o *outage) wantStarts(want int) {
	o.t.Helper()
	<-time.After(2 * slowRun)
	starts := len(o.pods[0].ran(o.task)) + len(o.pods[1].ran(o.task)) + len(o.standby.ran(o.task))
	if counts := o.standby.job(o.task).Counts; starts != want || counts.Succeeded != 1 {
		o.t.Errorf("the task started %d times, want %d; its counts are %+v", starts, want, counts)
	}
}

// The outage begins before or during the migration, and ends before or after the task.
func TestHeavy_OutageOfAllPodsRepeatsNothing(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				within := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
				o := newOutage(t, core.DefaultQueue)
				o.cutOff(within(20*time.Second), 35*time.Second+within(time.Minute))
				time.Sleep(within(20 * time.Second))

				var source core.Store = o.pods[0].store
				if seed%2 == 1 {
					source = leasedStore{source, &o.routeDown[1]}
				}
				var reports []bool
				_, err := transfer.Migrate(t.Context(), source, o.standby.store, core.MigrateOptions{
					Progress: func(m *admintype.Migration) { reports = append(reports, m.Silent) },
				})
				must(t, err)
				o.wantStarts(1)
				if reports = slices.Compact(reports); !slices.Equal(reports, []bool{false, true, false}) {
					t.Errorf("the reports of silence were %v, want one period", reports)
				}
			})
		})
	}
}

// The pod's old session ends before the pod can transfer its claim to the new one.
func TestReconnectedPodKeepsItsRunInAMigration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOutage(t, core.DefaultQueue)
		o.cutOff(0, 10*time.Second)
		o.shardDown.Store(true)
		time.AfterFunc(50*time.Second, func() { o.shardDown.Store(false) })
		must(t, o.pods[0].migrateTo(o.standby))
		o.wantStarts(1)
	})
}

// The surviving pod cannot recover the task, but its heartbeats show that the store is reachable.
func TestMigrationRecoversTheRunOfOneSilentPod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOutage(t, "other")
		o.routeDown[0].Store(true)
		must(t, o.pods[0].migrateTo(o.standby))
		o.wantStarts(2)
	})
}

func TestAssumeDeadSparesPodsThatSendHeartbeats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newOutage(t, core.DefaultQueue)
		must(t, o.pods[0].migrateFromDeadPods(o.standby))
		o.wantStarts(1)
	})
}
