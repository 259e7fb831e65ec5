package cli

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

const repairSeeds = 30

// TestAdviceRepairsEachNightOnce fails extracts and their backfills at random. An impatient operator
// reruns some extracts too late, and then runs each printed backfill without waiting for the last one.
func TestAdviceRepairsEachNightOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(repairSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			withSite(t, func(x *site) { repairNights(x, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// A pipeline has the extracts "sales" and "stock", and the join "report". Each night takes a minute.
type pipeline struct {
	mu       sync.Mutex
	failures map[string]int // remaining ones, by job and minute
	reports  []int          // minutes for which the report has run
}

func (p *pipeline) work(ctx context.Context, run core.Run) error {
	if err := take(3*time.Second)(ctx, run); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	night := run.Nominal.UTC().Minute()
	if run.Job == "report" {
		p.reports = append(p.reports, night)
	}
	if key := fmt.Sprint(run.Job, night); p.failures[key] > 0 {
		p.failures[key]--
		return errors.New("cannot extract " + run.Job)
	}
	return nil
}

func repairNights(x *site, random *rand.Rand) {
	extracts := []string{"sales", "stock"}
	p := &pipeline{failures: map[string]int{}}
	for night := 2; night <= 4; night++ { // only the first night succeeds
		broken := random.IntN(2)
		p.failures[fmt.Sprint(extracts[broken], night)] = 1 + random.IntN(2)
		p.failures[fmt.Sprint(extracts[1-broken], night)] = random.IntN(2)
	}
	x.t.Log(p.failures)
	x.inject(siteFaults{work: p.work})
	restartPod(x)
	x.addJob("report --schedule manual --requires sales --requires stock --requires-within 15s")
	for i, id := range extracts {
		schedule := core.Cron(fmt.Sprint(10*i, " 1-4 0 * * *"), "UTC")
		x.must(x.client.Put(x.t.Context(), core.Job{ID: id, Handler: "work", Queue: "q", Schedule: schedule, OnSuccess: []string{"report"}}))
	}
	x.wait(5 * time.Minute)

	for _, id := range extracts[:random.IntN(3)] {
		x.run("job run " + id)
		x.wait(30 * time.Second)
	}
	for range 45 {
		x.runFirstBackfill(x.dashboardProblems())
		x.wait(2 * time.Second)
	}
	x.pods["a"].stop()
	slices.Sort(p.reports)
	if !slices.Equal(p.reports, []int{1, 2, 3, 4}) {
		x.t.Errorf("the report ran for the nights %v", p.reports)
	}
	if left := x.whyProblems("report"); len(left) > 0 {
		x.t.Errorf("the report still has the problems %+v", left)
	}
}

func (x *site) runFirstBackfill(problems []shownProblem) {
	for _, p := range problems {
		if i := strings.Index(p.Remedy, "belfry job backfill"); i >= 0 {
			command, _, _ := strings.Cut(p.Remedy[i:], ";")
			x.t.Log(command)
			x.run(command)
			return
		}
	}
}

func TestFailedExtractSendsOneNoticeAndItsRemedyRunsTheReport(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		startNotifyingSite(x)
		failOneExtract(x)
		x.run("job update j --label success-within=5m")
		x.run("job update stock --label success-within=5m")
		x.wait(20 * time.Minute)
		x.wantNotices("stock failing")

		var reports atomic.Int32
		x.inject(siteFaults{work: func(_ context.Context, run core.Run) error {
			if run.Job == "j" {
				reports.Add(1)
			}
			return nil
		}})
		remedy := x.whyProblems("j")[0].Remedy
		for _, p := range x.doctorProblems() {
			if p.Remedy != remedy {
				t.Errorf("%s has a second remedy: %s", p.Kind, p.Remedy)
			}
		}
		x.run(remedy[strings.LastIndex(remedy, "belfry "):])
		x.wait(time.Minute)
		x.wantNotices("stock failing", "stock recovered")
		if n := reports.Load(); n != 1 {
			t.Errorf("the report ran %d times", n)
		}
	})
}
