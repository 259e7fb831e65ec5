//go:build linux

package scale_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/test/internal/backdate"
)

const (
	jobPrefix  = "user/"
	jobHandler = "log" // the belfry binary has this handler, so the jobs count as served
)

func jobID(i int) string { return fmt.Sprintf("%s%08d", jobPrefix, i) }

// daily returns a schedule that fires every day at the time of day of t.
func daily(t time.Time) core.Schedule {
	hour, minute, second := t.UTC().Clock()
	return core.Cron(fmt.Sprintf("%d %d %d * * *", second, minute, hour), "UTC")
}

// notDue returns a fire time that the benchmark never reaches.
func notDue() time.Time { return time.Now().Add(12 * time.Hour) }

func (b *bench) load() {
	before := b.store.bytes()
	took := b.put(b.jobs, notDue())
	b.duration("time", took, 0, nil)
	b.add("rate", float64(b.jobs)/took.Seconds(), "jobs/s", 0, nil)
	b.add("store size of one job", float64(b.store.bytes()-before)/float64(b.jobs), "bytes", 0, nil)
	b.reportStoreMemory()
}

// put creates or reschedules the first n jobs, so that their next fire time is fire.
func (b *bench) put(n int, fire time.Time) time.Duration {
	const writers, chunk = 8, 1000
	began, schedule := time.Now(), daily(fire)
	writer, err := backdate.Client(b.store.client) // the jobs can already be overdue
	must(b.t, err)
	ctx, cancel := context.WithCancelCause(b.t.Context())
	defer cancel(nil)
	var next atomic.Int64
	var wg sync.WaitGroup
	for range writers {
		wg.Go(func() {
			jobs := make([]core.Job, 0, chunk)
			for ctx.Err() == nil {
				end := int(next.Add(chunk))
				if end-chunk >= n {
					return
				}
				jobs = jobs[:0]
				for i := end - chunk; i < min(end, n); i++ {
					jobs = append(jobs, core.Job{ID: jobID(i), Handler: jobHandler, Schedule: schedule})
				}
				if err := writer.Put(ctx, jobs...); err != nil {
					cancel(err)
				}
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		b.t.Fatalf("write the jobs: %.1000v", err)
	}
	return time.Since(began)
}
