package pod

import (
	"cmp"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/feed"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/outbox"
	"github.com/belfry-io/belfry/core/internal/plan"
	"github.com/belfry-io/belfry/core/internal/runnable"
	"github.com/belfry-io/belfry/core/internal/runner"
	"github.com/belfry-io/belfry/core/internal/slots"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/internal/storeio"
)

// New returns a pod that has not been started.
func New(opts *Options, client *storeio.Client, stripes int, handlers map[string]runner.Handler, host Host) *Pod {
	pod := &Pod{
		opts:      opts,
		host:      host,
		client:    client,
		clock:     client.Clock,
		loop:      eventloop.New(),
		fatal:     make(chan error, 1),
		session:   &ownSession{ttl: clock.FromDuration(opts.SessionTTL), end: func(error) {}},
		jobs:      heldJobs{},
		runs:      heldRuns{},
		overrides: heldOverrides{nextEnd: clock.Never},
	}
	pod.sessions = fleet.NewSessionManager(client.Store, client.Clock, opts.Name, opts.SessionTTL, pod.sessionHooks())
	pod.fleet = &fleetState{sessions: pod.sessions, assigner: assign.NewAssigner(stripes), unserved: map[string]clock.Micros{}}

	names := slices.Sorted(maps.Keys(handlers))
	pod.heartbeat = &heartbeat{opts: opts, clock: client.Clock, handlers: jobdef.WithCapabilities(names)}
	connectReaders(pod, stripes, names)
	connectScheduling(pod, handlers)

	pod.outbox = outbox.New(outbox.Config{Client: client, Listener: host, Request: host.Request, Unreadable: pod.finder.ReportUnreadable})
	pod.holder = &holder{session: pod.session, fleet: pod.fleet, finder: pod.finder, plan: pod.plan}
	pod.everyPod = &everyPod{session: pod.session, accepted: map[string]time.Duration{}}
	pod.env = step.Env{
		TTL:         pod.session.ttl,
		Alive:       pod.fleet.alive,
		Reconnected: pod.fleet.reconnected,
		Pods:        pod.fleet.eligiblePods,
		Cordoned:    pod.fleet.isCordoned,
		Held:        pod.runs.holds,
		Declines:    pod.admission.declines,
		NextClaim:   pod.session.nextClaim,
	}
	return pod
}

// connectReaders creates the parts that follow the store.
func connectReaders(pod *Pod, stripes int, handlers []string) {
	opts := pod.opts
	logger := cmp.Or(opts.Logger, slog.Default()).With(slog.String("pod", opts.Name))

	pod.filter = runnable.New(runnable.Config{
		Name:     opts.Name,
		Queues:   opts.Queues,
		Labels:   opts.Labels,
		Handlers: handlers,
		Client:   pod.client,
		Logger:   logger,
		Declines: pod.host.Declines,
	})
	pod.store = failover.New(failover.Config{
		Client:   pod.client,
		Sessions: pod.sessions,
		Listener: pod.host,
		Logger:   logger,
		Timeout:  opts.SessionTTL / 2,
		Adopt:    opts.Adopt,
		Loop:     pod.loop,
		OnChange: pod.resync,
	})
	pod.finder = finder.New(finder.Config{
		Client:   pod.client,
		Stripes:  keyspace.AllStripes(stripes),
		Queues:   opts.Queues,
		Timeout:  opts.SessionTTL,
		Sessions: pod.sessions,
		Filter:   pod.filter,
		Monitor:  pod.store,
		Listener: pod.host,
		Loop:     pod.loop,
		OnJobs:   func(jobs []*finder.Job) { pod.inbox.reads.Send(pod.loop, jobs...) },
		OnChange: pod.noteChange,
	})
	pod.status = &Status{
		Store:    pod.store,
		filter:   pod.filter,
		finder:   pod.finder,
		sessions: pod.sessions,
		session:  pod.session,
		clock:    pod.clock,
		latest:   &pod.heartbeat.status,
	}
}

// connectScheduling creates the parts that decide what runs, and the runner.
func connectScheduling(pod *Pod, handlers map[string]runner.Handler) {
	opts := pod.opts
	workers := admission.Workers{Total: opts.Concurrency, Reserved: opts.ReservedWorkers, QueueLimits: opts.QueueLimits}
	lanes := dispatch.Config{Workers: opts.Concurrency - opts.ReservedWorkers, Stripes: pod.finder.Stripes}
	for _, queue := range opts.Queues {
		lanes.Queues = append(lanes.Queues, lane.Share{Queue: queue, Weight: opts.QueueWeights[queue], Limit: opts.QueueLimits[queue]})
	}

	pod.admission = &heldAdmission{Controller: admission.New(workers)}
	pod.feed = feed.New(feed.Config{
		Config:    lanes,
		Client:    pod.client,
		Timeout:   opts.SessionTTL / 2,
		Finder:    pod.finder,
		Filter:    pod.filter,
		Admission: pod.admission.Controller,
		Loop:      pod.loop,
		RoundTrip: func() time.Duration { return pod.plan.RoundTrip() },
		Release:   pod.releaseTask,
		Claimed:   pod.runs.turns,
		Unserved:  pod.reportUnserved,
	})
	pod.plan = plan.New(plan.Config{Workers: opts.Concurrency, TaskWorkers: lanes.Workers, Queues: opts.Queues}, pod.feed)

	pod.groups = &groupRecords{member: keyspace.NewID(), client: pod.client, status: pod.status, timeout: opts.SessionTTL / 2}
	pod.groups.found = func(name string) { pod.loop.Post(func(clock.Reading) { pod.slots.Found(name) }) }
	pod.slots = slots.New(slots.Config{
		Member:  pod.groups.member,
		Stripes: len(lanes.Stripes),
		Queues:  opts.Queues,
		Lanes:   pod.feed.Chooser(),
		Rand:    rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		IdleHelper: func(session string, request *slots.Request) bool {
			job := pod.jobs[keyspace.JobPrefix+request.Job]
			return job != nil && pod.admission.isIdle(session, job.Spec)
		},
	})
	pod.runner = runner.New(runner.Config{Clock: pod.clock, Workers: workers, Handlers: handlers, Listener: pod.host, Loop: pod.loop, Check: pod.status.mayStart})
}
