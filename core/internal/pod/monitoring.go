package pod

import (
	"context"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// monitoringPoll is the pause between two reads of the monitoring jobs, for each page of records.
// Finished deliveries are among those records, so there can be many.
const monitoringPoll = time.Second

// findMonitoringJobs finds the due monitoring jobs during a hold, until ctx ends. The due index of a
// held queue is not read, because it fills up with jobs that must wait, so these jobs are listed by
// key. Every pod lists them, because the assigned pod may be too old to run them.
func (r *dueReader) findMonitoringJobs(ctx context.Context) {
	for ctx.Err() == nil {
		pages := 0
		if slices.ContainsFunc(r.pod.opts.Queues, r.pod.onlyMonitors) && r.refreshView() {
			pages = r.readMonitoringJobs(ctx)
		}
		clock.Sleep(ctx, time.Duration(max(pages, 1))*monitoringPoll)
	}
}

// readMonitoringJobs passes the due monitoring jobs to the event loop, and returns the number of
// pages that it has read.
func (r *dueReader) readMonitoringJobs(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, r.pod.opts.SessionTTL)
	defer cancel()
	pages := 0
	query := storetype.ListQuery{Prefix: keyspace.JobPrefix + jobdef.MonitoringPrefix, Limit: prefetchPageSize}
	for page, err := range storeio.ListPages(ctx, r.pod.store.List, query) {
		if err != nil {
			r.reportError(err)
			break
		}
		pages++
		now := r.pod.clock.StoreTime()
		var due []storetype.Record
		for i := range page {
			rec := &page[i]
			if !rec.Due.IsZero() && clock.FromTime(rec.Due) <= now && r.pod.onlyMonitors(rec.Queue) {
				due = append(due, *rec)
			}
		}
		r.post(ctx, due)
	}
	return pages
}

// onlyMonitors reports whether the queue is on hold for this pod, except for its monitoring jobs.
func (pod *Pod) onlyMonitors(queue string) bool {
	maintenance := pod.shared.maintenance.Load()
	if maintenance == nil || len(maintenance.Holds) == 0 || maintenance.Cordoned(pod.opts.Name) {
		return false
	}
	now := pod.clock.StoreTime()
	return maintenance.OnHold(queue, now) && !maintenance.OnStrictHold(queue, now) && slices.Contains(pod.opts.Queues, queue)
}

// holdsBack reports whether a hold or a cordon stops this pod from starting the job. It checks the queue
// first, because the class needs fields of the definition that are rarely in the CPU cache.
func (pod *Pod) holdsBack(spec *jobdef.Spec) bool {
	return pod.onHold(spec.QueueName()) && pod.holdsBackClass(holdClassOf(spec))
}

func (pod *Pod) holdsBackClass(class holdClass) bool {
	if !pod.onHold(class.queue) {
		return false
	}
	return !class.monitoring || !pod.onlyMonitors(class.queue)
}

// A holdClass is the part of a definition that decides whether a hold stops the job.
type holdClass struct {
	queue      string
	monitoring bool
}

func holdClassOf(spec *jobdef.Spec) holdClass {
	return holdClass{queue: spec.QueueName(), monitoring: spec.IsMonitoring()}
}
