package finder

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// monitoringPoll is the pause between two reads of the monitoring jobs, for each page of records.
// Finished notifications are among those records, so there can be many.
const monitoringPoll = time.Second

// findMonitoringJobs finds the due monitoring jobs during a hold, until ctx ends. The due index of a
// held queue is not read, because it fills up with jobs that must wait, so these jobs are listed by
// key.
func (r *reader) findMonitoringJobs(ctx context.Context) {
	for ctx.Err() == nil {
		pages := 0
		if slices.ContainsFunc(r.Queues, r.Filter.OnlyMonitors) && r.refreshView() {
			pages = r.readMonitoringJobs(ctx)
		}
		ctxtime.Sleep(ctx, time.Duration(max(pages, 1))*monitoringPoll)
	}
}

// readMonitoringJobs passes the due monitoring jobs to the event loop, and returns the number of
// pages that it has read.
func (r *reader) readMonitoringJobs(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	pages := 0
	query := storetype.ListQuery{Prefix: keyspace.JobPrefix + jobdef.MonitoringPrefix, Limit: LargePage}
	for page, err := range storeio.ListPages(ctx, r.Client.Store.List, query) {
		if err != nil {
			r.Monitor.Failed(err)
			break
		}
		pages++
		now := r.clock.StoreTime()
		var due []storetype.Record
		for i := range page {
			rec := &page[i]
			if !rec.Due.IsZero() && clock.FromTime(rec.Due) <= now && r.Filter.OnlyMonitors(rec.Queue) {
				due = append(due, *rec)
			}
		}
		r.post(ctx, due)
	}
	return pages
}
