package pod_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/internal/testutil/faultstore"
)

// The jobs of these tests are few enough for the pod to receive every notification, and many enough
// to make it count faster. A pass at the normal speed would take longer than censusWait.
const (
	censusAdded = 500
	censusWait  = 10 * time.Second
)

func TestHeavy_CensusRecountsJobsStoredAtTheEndOfAPass(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		const jobs = censusAdded + 2*admin.MaxSurvey
		c.PutUsers(censusAdded, jobs)
		var once sync.Once
		c.StartWith(connect(c, faultstore.Rule{Methods: faultstore.List, After: func(call *faultstore.Call) {
			if call.List.After > "job/"+clustertest.UserID(jobs-core.MaxBatch-2) {
				once.Do(func() {
					c.PutUsers(0, censusAdded) // the pass is already beyond these keys
					time.Sleep(time.Millisecond)
				})
			}
		}}), core.Options{}, nil)
		time.Sleep(2 * time.Second)
		c.Survey()
		time.Sleep(censusWait)
		if census := c.Survey().Census; census.Jobs != jobs {
			t.Errorf("the census has %d jobs, want %d", census.Jobs, jobs)
		}
	})
}

func TestHeavy_CensusRecountsJobsStoredAtTheStartOfAPass(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		const jobs = censusAdded + 2*admin.MaxSurvey
		c.PutUsers(censusAdded, jobs)
		c.Survey()
		synctest.Wait() // the pod finishes the first pass, and begins the next one at the same instant
		c.PutUsers(0, censusAdded)
		time.Sleep(censusWait)
		if census := c.Survey().Census; census.Jobs != jobs {
			t.Errorf("the census has %d jobs, want %d", census.Jobs, jobs)
		}
	})
}

// A parallel backfill uses every worker. The census must still count the jobs.
func TestHeavy_CensusDuringAParallelBackfill(t *testing.T) {
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		c.Start(core.Options{Concurrency: 4}, clustertest.SlowJob("report", time.Minute))
		c.PutUsers(0, admin.MaxSurvey+1)
		c.BackfillDays(core.Job{ID: "report", Handler: "work", Overlap: core.OverlapAllow}, 100)
		time.Sleep(5 * time.Second)
		c.Survey()
		time.Sleep(10*time.Minute + 20*time.Second)
		v := c.Survey()
		if v.Census.Counted.IsZero() {
			t.Errorf("no complete count after ten minutes: %d of %d jobs", v.Census.Jobs, admin.MaxSurvey+2)
		}
	})
}
