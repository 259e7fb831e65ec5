package admin_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clustertest"
)

// countStates returns the number of failing and paused jobs that a survey reports.
func countStates(v *admin.Survey) (n admintype.JobCount) {
	for i := range v.Jobs {
		switch j := &v.Jobs[i]; {
		case j.Paused != nil:
			n.Paused++
		case len(j.Recent) > 0 && j.Recent[0].Kind == core.Failed:
			n.Failing++
		}
	}
	for _, c := range v.Census.Others {
		n.Failing, n.Paused = n.Failing+c.Failing, n.Paused+c.Paused
	}
	return n
}

func surveyHas(v *admin.Survey, id string) bool {
	return slices.ContainsFunc(v.Jobs, func(j core.JobStatus) bool { return j.ID == id })
}

func TestHeavy_SurveyAtAndAboveItsLimit(t *testing.T) {
	clustertest.WithPods(t, 2, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.PutUsers(0, admin.MaxSurvey)
		if v := c.Survey(); v.Census != nil || len(v.Jobs) != admin.MaxSurvey || len(v.Pods) != 2 {
			t.Fatalf("at the limit: %d jobs, %+v", len(v.Jobs), v.Census)
		}
		c.PutUsers(admin.MaxSurvey, admin.MaxSurvey+1)
		if v := c.Survey(); v.Census == nil || !v.Census.Counted.IsZero() || v.Census.Jobs != admin.MaxSurvey+1 || !surveyHas(v, clustertest.UserID(0)) {
			t.Fatalf("above the limit: %d jobs, %+v", len(v.Jobs), v.Census)
		}
		c.PutUsers(admin.MaxSurvey+1, 13_000)
		time.Sleep(10 * time.Second)
		if v := c.Survey(); v.Census.Counted.IsZero() || !v.Census.Counting || v.Census.Jobs != 13_000 || len(v.Census.Truncated) > 0 || len(v.Jobs) > 500 {
			t.Fatalf("after a count: %d jobs, %+v", len(v.Jobs), v.Census)
		}
		ids := make([]string, 3000)
		for i := range ids {
			ids[i] = clustertest.UserID(i)
		}
		_, err := c.Client().DeleteAll(t.Context(), ids...)
		c.Must(err)
		time.Sleep(10 * time.Second)
		if v := c.Survey(); v.Census != nil || len(v.Jobs) != admin.MaxSurvey {
			t.Fatalf("after deletions: %d jobs, %+v", len(v.Jobs), v.Census)
		}
	})
}

func TestSurveyOfTheCensusOnly(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.PutUsers(0, admin.MaxSurvey+1)
		for _, surveyed := range []bool{false, true} {
			v, err := admin.New(c.Client()).Survey(t.Context(), admin.SurveyQuery{CensusOnly: true})
			c.Must(err)
			if len(v.Jobs) > 0 || (v.Census != nil) != surveyed || surveyed && v.Census.Others[0].Total() != admin.MaxSurvey+1 {
				t.Fatalf("surveyed %t: %d jobs, %+v", surveyed, len(v.Jobs), v.Census)
			}
			c.Survey()
		}
	})
}

func TestHeavy_SurveyOfALargeStore(t *testing.T) {
	var broken atomic.Bool
	clustertest.WithPods(t, 2, func(ctx context.Context, run core.Run) error {
		switch {
		case run.Job == clustertest.UserID(11_000):
			return clustertest.UntilCancelled(ctx, run)
		case broken.Load():
			return errors.New("broken")
		}
		return nil
	}, func(t *testing.T, c *clustertest.Cluster) {
		s, ctx := c.Client(), t.Context()
		c.PutUsers(0, 12_000)
		c.Put(core.Job{ID: "nobody", Queue: "other", Schedule: core.Every(time.Second)})
		c.Survey()
		time.Sleep(10 * time.Second)

		broken.Store(true)
		c.RunNow(clustertest.UserID(9000))
		c.RunNow(clustertest.UserID(11_000))
		c.Must(s.Pause(ctx, clustertest.UserID(8000), "", time.Time{}))
		if time.Sleep(100 * time.Millisecond); !surveyHas(c.Survey(), clustertest.UserID(9000)) {
			t.Error("a new failure is not visible at once")
		}
		c.Pods[0].Kill() // one of the two pods maintains the census
		c.Start(core.Options{Drain: -1}, nil)
		time.Sleep(3 * time.Second)
		c.Pods[1].Kill()
		time.Sleep(time.Minute)
		v := c.Survey()
		if n := countStates(v); n.Paused != 1 || !surveyHas(v, clustertest.UserID(9000)) || !surveyHas(v, "nobody") || !v.Census.Counting || v.Census.Jobs != 12_001 {
			t.Errorf("after the pods were replaced: %+v, %+v", n, v.Census)
		}
	})
}

func TestHeavy_SurveyCountsMoreFailuresThanItLists(t *testing.T) {
	var broken atomic.Bool
	clustertest.WithPods(t, 1, func(ctx context.Context, run core.Run) error {
		if run.Job == clustertest.UserID(11_000) {
			<-time.After(3 * time.Second)
		}
		if broken.Load() {
			return errors.New("broken")
		}
		return nil
	}, func(t *testing.T, c *clustertest.Cluster) {
		const n = 2500
		c.PutUsers(0, 12_000)
		c.Survey()
		time.Sleep(10 * time.Second)
		c.RunNow(clustertest.UserID(11_000))
		if time.Sleep(time.Second); !surveyHas(c.Survey(), clustertest.UserID(11_000)) {
			t.Error("a running job is missing")
		}
		time.Sleep(3 * time.Second)
		for _, want := range []int{n, 0} {
			broken.Store(want > 0)
			for i := range n {
				c.RunNow(clustertest.UserID(5000 + i))
			}
			time.Sleep(30 * time.Second)
			v := c.Survey()
			if got := countStates(v).Failing; got != want || (strings.Join(v.Census.Truncated, ",") == "failing") != (want > 0) || v.Census.Jobs != 12_000 {
				t.Errorf("%d jobs are reported as failing, want %d: %+v", got, want, v.Census)
			}
		}
	})
}

func TestSurveyReportsOverdueTasks(t *testing.T) {
	clustertest.WithPods(t, 1, nil, func(t *testing.T, c *clustertest.Cluster) {
		for _, task := range []core.Task{
			{Handler: "typo"},
			{Handler: "typo"},
			{Handler: "work"},
			{Handler: "typo", At: time.Now().Add(time.Hour)},
			{Handler: "work", Queue: "nowhere", ID: "zz"}, // sorts after the tasks that a listing reads
		} {
			_, err := c.Client().Enqueue(t.Context(), task)
			c.Must(err)
		}
		c.EnqueueMany(200, core.Task{Group: "api", GroupRate: core.Rate{Starts: 1, Per: time.Hour}})
		time.Sleep(time.Minute)
		var got []string
		for _, o := range c.Survey().OverdueTasks {
			got = append(got, fmt.Sprint(o.Oldest.Handler, "/", o.Oldest.Queue, "=", o.Count))
		}
		if slices.Sort(got); fmt.Sprint(got) != "[typo/=2 work/nowhere=1]" {
			t.Errorf("overdue tasks: %v", got)
		}
	})
}

// One stripe of the due index shows that a store is large, so the first survey does not scan it.
func TestHeavy_FirstSurveyOfALargeStoreReadsFewJobs(t *testing.T) {
	clustertest.WithPods(t, 0, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.PutUsers(0, 40_000)
		if v := c.Survey(); v.Census == nil || !v.Census.Counted.IsZero() || v.Census.Jobs > 1000 {
			t.Errorf("census: %+v", v.Census)
		}
	})
}
