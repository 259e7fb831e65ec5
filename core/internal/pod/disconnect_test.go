package pod_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// No pod is declared dead because of a store outage, however long it lasts. A run therefore
// continues and its outcome is recorded, unless the job's disconnect policy cancels it.
func TestHeavy_LongRunDuringStoreOutage(t *testing.T) {
	tests := []struct {
		name   string
		away   time.Duration
		ends   time.Duration // when the run ends, measured from the start of the outage
		policy core.Disconnect
		rerun  core.Recover
		stops  bool
	}{
		{name: "for less than a TTL", away: 5 * time.Second, ends: 2 * time.Minute, policy: core.DisconnectStop},
		{name: "for 12 s", away: 12 * time.Second, ends: 2 * time.Minute},
		{name: "for 12 s, and the run ends meanwhile", away: 12 * time.Second, ends: 10 * time.Second},
		{name: "for 12 s, and the run ends just after", away: 12 * time.Second, ends: 12*time.Second + time.Millisecond},
		{name: "for 12 s, to be run again if the pod dies", away: 12 * time.Second, ends: time.Minute, rerun: core.RecoverRerun},
		{name: "for ten minutes", away: 10 * time.Minute, ends: 12 * time.Minute},
		{name: "for 12 s, never two at once", away: 12 * time.Second, ends: 2 * time.Minute, policy: core.DisconnectStop, stops: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				var cut atomic.Bool
				var went time.Time
				var stopped atomic.Int64
				var pods []*clustertest.Pod
				for _, name := range []string{"a", "b", "c"} {
					pods = append(pods, c.StartWith(connect(c, disconnect(&cut)), core.Options{Name: name}, func(ctx context.Context, _ core.Run) error {
						select {
						case <-ctx.Done():
							stopped.Store(int64(time.Since(went)))
							return context.Cause(ctx)
						case <-time.After(tt.ends + 5*time.Second):
							return nil
						}
					}))
				}
				c.Put(core.Job{
					ID: "backup", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second)), Disconnect: tt.policy, Recover: tt.rerun,
				})
				time.Sleep(7 * time.Second)
				went = time.Now()
				cut.Store(true)
				time.Sleep(tt.away)
				cut.Store(false)
				time.Sleep(tt.ends + time.Minute)
				n := c.Job("backup").Counts
				if tt.stops {
					if at := time.Duration(stopped.Load()); at == 0 || at > 10*time.Second || n.Lost != 1 {
						t.Errorf("stopped after %v: %+v", at, n)
					}
				} else if n.Succeeded != 1 || len(c.Ran("backup")) != 1 {
					t.Errorf("ran %v: %+v", c.Ran("backup"), n)
				}
				for _, p := range pods {
					p.Stop()
				}
				c.Running.Wait()
			})
		})
	}
}

// The other pods declare a partitioned pod dead. Its run continues until the pod learns that the
// run was taken over. If the run was only recorded as lost, its real outcome replaces "lost".
func TestHeavy_LongRunOnPartitionedPod(t *testing.T) {
	tests := []struct {
		name    string
		ends    time.Duration // when the run ends, measured from the start of the 30 s partition
		policy  core.Disconnect
		recover core.Recover
		fails   bool
		want    core.OutcomeKind
		runs    int
		stopped time.Duration // deadline for the run's cancellation; 0 if it must not be cancelled
	}{
		{name: "ends long after", ends: 5 * time.Minute, want: core.Succeeded, runs: 1},
		{name: "ends meanwhile", ends: 20 * time.Second, want: core.Succeeded, runs: 1},
		{name: "fails", ends: time.Minute, fails: true, want: core.Failed, runs: 1},
		{name: "is run again", ends: 5 * time.Minute, recover: core.RecoverRerun, want: core.Succeeded, runs: 2, stopped: 32 * time.Second},
		{name: "must never be two at once", ends: 5 * time.Minute, policy: core.DisconnectStop, want: core.Lost, runs: 1, stopped: 10 * time.Second},
		{name: "must never be two at once, and is run again", ends: 5 * time.Minute, policy: core.DisconnectStop, recover: core.RecoverRerun, want: core.Succeeded, runs: 2, stopped: 10 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := clustertest.New(t)
				cut := map[string]*atomic.Bool{"a": {}, "b": {}, "c": {}}
				var went time.Time
				var stopped time.Duration
				var pods []*clustertest.Pod
				for name := range cut {
					pods = append(pods, c.StartWith(connect(c, disconnect(cut[name])), core.Options{Name: name}, func(ctx context.Context, run core.Run) error {
						if run.Attempt > 1 {
							return nil
						}
						select {
						case <-ctx.Done():
							stopped = time.Since(went)
							return context.Cause(ctx)
						case <-time.After(tt.ends + 5*time.Second):
						}
						if tt.fails {
							return errUnreachable
						}
						return nil
					}))
				}
				c.Put(core.Job{ID: "backup", Handler: "work", Schedule: core.At(time.Now().Add(2 * time.Second)), Disconnect: tt.policy, Recover: tt.recover})
				time.Sleep(7 * time.Second)
				went = time.Now()
				off := cut[c.Ran("backup")[0].Pod]
				off.Store(true)
				time.Sleep(30 * time.Second)
				off.Store(false)
				time.Sleep(tt.ends + time.Minute)
				js := c.Job("backup")
				if len(js.Recent) != 1 || js.Recent[0].Kind != tt.want || len(c.Ran("backup")) != tt.runs {
					t.Errorf("ran %v: %v, %+v", c.Ran("backup"), js.Recent, js.Counts)
				}
				if (stopped == 0) != (tt.stopped == 0) || stopped > tt.stopped {
					t.Errorf("stopped %v after the pod was cut off, want %v at most", stopped, tt.stopped)
				}
				for _, p := range pods {
					p.Stop()
				}
				c.Running.Wait()
			})
		})
	}
}
