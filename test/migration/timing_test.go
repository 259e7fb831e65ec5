package migration

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
)

const pollInterval = time.Second

// everySecondInParts returns a union that fires every second. Its parts share some fire times.
func everySecondInParts() core.Schedule {
	return core.Union(core.Every(2*time.Second), core.Cron("1-59/2 * * * * *", "Asia/Seoul"), core.Every(3*time.Second))
}

// timingJobs returns a job with an interval after completion, and a join with its two upstream jobs.
// The join waits for the second success while the migration begins.
func (l *ledger) timingJobs() []core.Job {
	extract := func(id string, at time.Time) core.Job {
		return core.Job{
			ID: id, Handler: "extract", Schedule: core.At(at), OnSuccess: []string{"report"}, Recover: core.RecoverRerun,
			Misfire: core.Misfire{After: time.Hour},
		}
	}
	return []core.Job{
		{ID: "poll", Handler: "poll", Schedule: core.AfterCompletion(pollInterval), Recover: core.RecoverRerun},
		{ID: "report", Handler: "report", Schedule: core.Manual(), Requires: []string{"orders", "customers"}, Recover: core.RecoverRerun},
		extract("orders", l.from),
		extract("customers", l.from.Add(l.longRun)),
	}
}

// poll checks that the interval since the previous run has passed.
func (l *ledger) poll(ctx context.Context, r core.Run) (string, error) {
	const clockError = 100 * time.Millisecond
	l.locked(func() {
		if gap := time.Since(l.polled); gap < pollInterval-clockError && r.Attempt == 1 && !l.reruns {
			l.failf("interval: %s starts %v after the previous run", r.Trigger, gap)
		}
	})
	if err := pause(ctx, 300*time.Millisecond); err != nil {
		return "", err
	}
	l.locked(func() { l.polled = time.Now() })
	return r.String(), nil
}

// report checks that both required jobs have succeeded.
func (l *ledger) report(_ context.Context, r core.Run) (string, error) {
	l.locked(func() {
		if len(l.done["orders"]) == 0 || len(l.done["customers"]) == 0 {
			l.failf("join: %s starts before both required jobs have succeeded", r.Trigger)
		}
	})
	return r.Job, nil
}
