package bench

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
)

// dailyPutRate replaces putRate for daily jobs. It is low because their fire times are fixed when
// they are stored, so the window cannot wait for a slow store.
const dailyPutRate = 4000

// storedJobs returns the number of jobs in the store. A daily job fires only once in a run, so each
// burst of the warm-up and the window has its own jobs.
func (w *Workload) storedJobs() int {
	if !w.Daily || w.Every <= 0 {
		return w.Jobs
	}
	length := (w.Warmup + time.Second - 1).Truncate(time.Second) + w.Window
	return w.Jobs * int((length+w.Every-1)/w.Every)
}

// dailySchedule returns the schedule of job n, if the first burst is at the given time.
func (w *Workload) dailySchedule(n int, first time.Time) core.Schedule {
	at := first.Add(time.Duration(n/w.Jobs) * w.Every)
	return core.Cron(at.UTC().Format("5 4 15")+" * * *", "UTC")
}

// putDaily is like put for daily jobs.
func (r *run) putDaily(ctx context.Context) error {
	from := ceilSecond(r.now().Add(r.putTime()))
	r.window.From = ceilSecond(from.Add(r.w.Warmup))
	r.window.To = r.window.From.Add(r.w.Window)

	// Each job has a next fire time within these bounds, so that its run is not its last.
	r.bounds = span{From: from, To: r.window.To.Add(farFuture)}
	if err := r.putWithin(ctx, r.bounds); err != nil {
		return err
	}
	r.stored = float64(r.w.storedJobs()) / r.took.Seconds()
	if r.now().After(r.window.From) {
		r.problems = append(r.problems, "the jobs were stored only after the window began, so the lateness is too high; use a longer warm-up")
	}
	return nil
}
