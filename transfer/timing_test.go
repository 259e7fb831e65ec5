package transfer_test

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// unionFireTime creates a union whose two parts share their only fire time within the test.
func unionFireTime(s *site) waitingWork {
	fire := time.Now().Add(waitingTime).Truncate(time.Second)
	s.put(job("union", core.Union(core.At(fire), core.Cron(fire.UTC().Format("5 4 15 2 1 *"), "UTC")), ""))
	return waitingWork{job: "union"}
}

// createInterval runs a job whose interval outlasts every operation.
func createInterval(origin *site) func(*site) bool {
	const (
		id       = "resting"
		interval = 20 * time.Minute
	)
	origin.put(job(id, core.AfterCompletion(interval), ""))
	<-time.After(time.Second)
	due := origin.ran(id)[0].Fire.Add(interval)
	return func(s *site) bool {
		<-time.After(time.Until(due) + 5*time.Second)
		runs := runsAfter(s.ran(id), due.Add(-interval))
		return len(runs) == 1 && runs[0].Fire.Sub(due).Abs() < time.Second
	}
}

// createHalfJoin creates a join that has the success of one of its two upstream jobs.
func createHalfJoin(origin *site) func(*site) bool {
	joined := job("joined", core.Manual(), "")
	joined.Requires = []string{"first-extract", "second-extract"}
	origin.put(joined)
	for _, id := range joined.Requires {
		upstream := job(id, core.Manual(), "")
		upstream.OnSuccess = []string{joined.ID}
		origin.put(upstream)
	}
	origin.runOnce("first-extract")

	return func(s *site) bool {
		early := len(origin.ran(joined.ID)) + len(s.ran(joined.ID))
		for range 2 { // the second success must wait for the first job again
			s.runOnce("second-extract")
		}
		<-time.After(time.Minute)
		return early == 0 && len(s.ran(joined.ID)) == 1
	}
}

func runsAfter(runs []core.Run, t time.Time) []core.Run {
	return slices.DeleteFunc(runs, func(r core.Run) bool { return !r.Fire.After(t) })
}

// TestHeavy_TimingContinues checks that a union, an "after completion" job and a join keep their rhythm
// after each operation, even if a fire time has passed or a run was active in the meantime.
func TestHeavy_TimingContinues(t *testing.T) {
	t.Parallel()
	for _, op := range operations() {
		t.Run(op.column+" "+op.name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				origin := newSite(t, core.Options{}).start()
				other := newSite(t, core.Options{Standby: true}).start()
				joinCompletes := createHalfJoin(origin)
				origin.put(
					job("union", core.Union(core.Every(2*time.Minute), core.Cron("*/3 * * * *", "Asia/Tokyo")), ""),
					job("idle", core.AfterCompletion(time.Minute), ""),
					job("active", core.AfterCompletion(time.Minute), "slow"),
				)
				time.Sleep(15 * time.Second)
				if len(origin.job("active").Pending) != 1 || len(origin.job("idle").Pending) != 0 {
					t.Fatal("the jobs are not in the states that their IDs name")
				}

				final := op.run(origin, other)
				start := time.Now()
				time.Sleep(settleTime + time.Second)
				final.wantUnionFires(start)
				final.wantSpacing("idle", start, time.Minute)
				final.wantSpacing("active", start, slowRun+time.Minute)
				if !joinCompletes(final) {
					t.Errorf("the join has run %d times, want once after the second success", len(final.ran("joined")))
				}

				origin.stop()
				other.stop()
				time.Sleep(slowRun) // a slow handler ignores its context
			})
		})
	}
}

// wantUnionFires checks that the union has run once in every second and every third minute.
func (s *site) wantUnionFires(start time.Time) {
	s.t.Helper()
	var got, want []time.Time
	end := start.Add(settleTime)
	for fire := start.Truncate(time.Minute).Add(time.Minute); !fire.After(end); fire = fire.Add(time.Minute) {
		if minute := fire.UTC().Minute(); minute%2 == 0 || minute%3 == 0 {
			want = append(want, fire)
		}
	}
	runs := runsAfter(s.ran("union"), start)
	for i := range runs {
		if !runs[i].Fire.After(end) {
			got = append(got, runs[i].Fire)
		}
	}
	if !slices.EqualFunc(got, want, time.Time.Equal) {
		s.t.Errorf("the union has run at %v, want %v", got, want)
	}
}

// wantSpacing checks that a job has run repeatedly since start, with the given time between its runs.
func (s *site) wantSpacing(id string, start time.Time, want time.Duration) {
	s.t.Helper()
	runs := runsAfter(s.ran(id), start)
	if len(runs) < 2 {
		s.t.Errorf("job %s has run %d times since the operation, want at least 2", id, len(runs))
	}
	for i := 1; i < len(runs); i++ {
		if got := runs[i].Fire.Sub(runs[i-1].Fire); got < want || got > want+time.Second {
			s.t.Errorf("job %s has run after %v, want %v", id, got, want)
		}
	}
}
