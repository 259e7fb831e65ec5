// Package finder reads the due index and the change notifications for a pod, and passes on the jobs and
// tasks that the pod should look at. It writes nothing. DESIGN.md explains the rules.
package finder

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/runnable"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// Config holds what a finder needs from its pod.
type Config struct {
	Client   *storeio.Client
	Stripes  []int // all stripes of the store
	Queues   []string
	Timeout  time.Duration // of one read
	Sessions *fleet.SessionManager
	Filter   *runnable.Filter
	Monitor  *failover.Monitor
	Listener report.Listener
	Loop     *eventloop.Loop

	// OnJobs and OnChange receive what the finder has found. They must not block.
	OnJobs   func([]*Job)
	OnChange func(storetype.Change)
}

// A Load is what the scans must know about their pod to pace themselves.
type Load struct {
	plan.Backlog

	Suspended   bool // the pod claims nothing
	TaskBacklog bool // tasks wait for workers
}

// A Finder runs the scans and the watch of one pod. It is safe for concurrent use.
type Finder struct {
	Config

	clock      *clock.Clock
	specs      *jobdef.Cache
	view       atomic.Pointer[fleet.View]
	load       atomic.Pointer[Load]
	queues     []queueState // parallel to Config.Queues
	leads      readLeads
	sticky     atomic.Pointer[assign.StickyPeriod]
	idle       idlePeriod
	filed      filedQueues
	unreadable unreadableJobs
	topics     chan watchFilter // holds the latest filter until the watch takes it

	takesTasks  atomic.Bool
	heads, deep *pacer
	longLines   atomic.Pointer[[]lane.Line] // what the scan of the heads leaves to the deep scan
}

// A queueState is what the scans of one job queue share.
type queueState struct {
	name     string
	backlog  *pacer
	waiting  atomic.Int64 // entries that the pod holds and has not claimed yet
	readTime atomic.Int64 // time needed to prefetch a bucket, in microseconds
	entries  atomic.Int64 // in the last prefetched bucket
	reading  atomic.Bool  // a bucket is being prefetched
}

// New returns a finder that has not been started.
func New(config Config) *Finder {
	f := &Finder{
		Config: config,
		clock:  config.Client.Clock,
		specs:  jobdef.NewCache(),
		queues: make([]queueState, len(config.Queues)),
		topics: make(chan watchFilter, 1),
		heads:  newPacer(),
		deep:   newPacer(),
	}
	for i, name := range config.Queues {
		f.queues[i].name = name
		f.queues[i].backlog = newPacer()
	}
	f.load.Store(&Load{})
	f.sticky.Store(&assign.StickyPeriod{})
	return f
}

// Run runs the scans and the watch until ctx ends. Each queue has its own prefetch, so that a burst in
// one queue does not delay the others.
func (f *Finder) Run(ctx context.Context, lanes Lanes) {
	var running sync.WaitGroup
	running.Go(func() { f.watch(ctx) })
	running.Go(func() { f.newReader().sweep(ctx) })
	running.Go(func() { f.newReader().scanHeads(ctx, lanes) })
	running.Go(func() { f.newReader().scanLongLines(ctx, lanes) })
	running.Go(func() { f.newReader().findMonitoringJobs(ctx) })
	for i := range f.queues {
		running.Go(func() { f.newReader().prefetch(ctx, &f.queues[i]) })
		running.Go(func() { f.newReader().readBacklogs(ctx, &f.queues[i]) })
	}
	running.Wait()
}

// SetView passes on a new view of the cluster. Only the event loop may call it.
func (f *Finder) SetView(view *fleet.View, now clock.Reading) {
	f.leads.observe(view.ReadLead, now.Mono)
	f.view.Store(view)
}

// View returns the view that was set last, or nil.
func (f *Finder) View() *fleet.View { return f.view.Load() }

// SetLoad passes on the pod's load, and the number of unclaimed entries for each of Config.Queues.
func (f *Finder) SetLoad(load Load, waiting func(queue int) int) {
	if old := f.load.Load(); *old != load {
		f.load.Store(new(load))
	}
	for i := range f.queues {
		f.queues[i].waiting.Store(int64(waiting(i)))
	}
}

// Load returns the load that was set last.
func (f *Finder) Load() *Load { return f.load.Load() }

// ForgetDefinitions empties the cache, because a restored store can reuse revision numbers.
func (f *Finder) ForgetDefinitions() { f.specs.Clear() }

// maxPollInterval is the longest result of pollInterval.
const maxPollInterval = 3 * time.Second

// pollInterval returns how often the pod polls all stripes for the work that is not its own, or whose
// notification was lost (R58). The interval grows with a large fleet, so that the polls of all pods
// together stay as frequent as in a small one.
func (f *Finder) pollInterval() time.Duration {
	view := f.view.Load()
	if !view.Large() {
		return assign.SweepInterval
	}
	scaled := assign.SweepInterval * time.Duration(len(view.All)) / time.Duration(simswitch.SmallFleet)
	return max(assign.SweepInterval, min(scaled, maxPollInterval, f.Timeout/4))
}

// Describe adds the read lead that the pod needs, and its request for sticky assignment, to its heartbeat.
func (f *Finder) Describe(info *fleet.Info) {
	info.ReadLead = f.requiredLead()
	info.Sticky = *f.sticky.Load()
}
