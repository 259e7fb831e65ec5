package browser

import (
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/web"
)

var (
	fleetSize  = flag.Int("fleet", 12_000, "number of jobs in TestRelease_LargeFleet; at least 12,000")
	fleetRedis = flag.Bool("fleet-redis", false, "start a Redis server for TestRelease_LargeFleet instead of using the memory store")
)

func fleetStore(t *testing.T) core.Store {
	t.Helper()
	if !*fleetRedis {
		return memory.New()
	}
	store, err := redis.Open(t.Context(), "redis://"+proctest.StartRedis(t).Addr)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// awaitCensus waits for the first count of the jobs. Every 100,000 jobs extend the time limit.
func (v *visitor) awaitCensus(jobs int) {
	v.t.Helper()
	counted := func() error {
		s, err := admin.New(v.s).Survey(v.t.Context(), admin.SurveyQuery{CensusOnly: true})
		if err == nil && (s.Census == nil || s.Census.Counted.IsZero()) {
			return errors.New("the count has not ended")
		}
		return err
	}
	for range jobs / 100_000 {
		_ = waitfor.Poll(v.t.Context(), counted) // only the last wait decides
	}
	waitfor.Success(v.t, "the jobs have been counted", counted)
}

// TestRelease_LargeFleet finds a job, opens it and lists the failing jobs in a cluster with more jobs than
// a survey holds. It logs how long some requests take.
func TestRelease_LargeFleet(t *testing.T) {
	t.Parallel()
	v, n := visit(t, fleetStore(t), web.Options{}), *fleetSize
	id := func(i int) string { return fmt.Sprintf("user-%08d", i) }
	yearly := core.Every(365 * 24 * time.Hour).From(time.Now().Add(2 * time.Hour))
	for from := 0; from < n; from += 10_000 {
		var jobs []core.Job
		for i := from; i < min(n, from+10_000); i++ {
			jobs = append(jobs, core.Job{ID: id(i), Handler: "work", Schedule: yearly})
		}
		v.put(jobs...)
	}
	for _, i := range []int{n / 2, n - 2} {
		v.put(core.Job{ID: id(i), Handler: "bad", Schedule: yearly})
		if _, err := v.s.RunNow(t.Context(), id(i)); err != nil {
			t.Fatal(err)
		}
	}
	v.do("the overview", desktop(), navigate(v.base+"#/"), see("2 jobs failed with the same error"))
	v.awaitCensus(n)
	v.do("the count", see("Jobs were counted"), see(evaluate[string](v, fmt.Sprintf(`(%d).toLocaleString("en")`, n))+" jobs on 1 pod"))
	v.bounded("large-now")
	v.do("find a job", click("#search"), chromedp.KeyEvent(id(n-1)), firstResult(id(n-1)))
	v.do("open it", chromedp.KeyEvent(kb.Enter), see("Definition"), see(id(n-1)))
	v.do("the failing jobs", navigate(v.base+"#/jobs?q=is:failing"), see("2 jobs"), see(id(n/2)), see(id(n-2)), see("no luck"))
	v.bounded("large-failing")
	v.do("search for a part of an ID", navigate(v.base+"#/jobs?q=-00011500"), see("Not all jobs have been searched"))
	v.shot("large-search")
	v.do("continue the search", click("[data-do=more]"), see(id(11_500)))
	v.do("the timeline", navigate(v.base+"#/day"), see("2 jobs had problems"), see("shows only unusual"))
	for _, path := range []string{"jobs/" + id(n-1), "jobs", "jobs?q=" + id(n-1), "jobs?q=nothing", "jobs?q=is:failing", "overview"} {
		t.Logf("GET %s: %.0f ms", path, evaluate[float64](v, fmt.Sprintf(`(t => fetch("api/v1/%s").then(r => r.text()).then(() => performance.now() - t))(performance.now())`, path)))
	}
	v.checkScriptErrors()
}
