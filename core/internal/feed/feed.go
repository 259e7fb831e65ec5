// Package feed supplies a pod with tasks. It connects the task dispatcher to the store and to the other
// pods, divides the lanes between the pods, and sets aside the tasks that the pod does not admit.
// DESIGN.md explains the rule.
package feed

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/eventloop"
	"github.com/belfry-io/belfry/core/internal/failover"
	"github.com/belfry-io/belfry/core/internal/finder"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/runnable"
	"github.com/belfry-io/belfry/core/internal/storeio"
	"github.com/belfry-io/belfry/core/storetype"
)

// Config holds what a feed needs from its pod.
type Config struct {
	dispatch.Config

	Client    *storeio.Client
	Timeout   time.Duration // of one write
	Finder    *finder.Finder
	Filter    *runnable.Filter
	Admission *admission.Controller
	Loop      *eventloop.Loop

	RoundTrip func() time.Duration
	Release   func(*dispatch.Task)     // see dispatch.Host
	Claimed   iter.Seq[*dispatch.Task] // the tasks whose claims the pod holds

	// Unserved is called for a due task whose handler the pod lacks.
	Unserved func(handler, key string, due clock.Micros)
}

// A Scope holds the facts on which the pod's knowledge of the lanes depends.
type Scope struct {
	Session   string
	Store     failover.Identity
	Receiving bool // a migration or a restore is bringing tasks, in any order
}

// A Feed is the task dispatcher of one pod, with everything around it. It belongs to the event loop,
// except for the methods of finder.Lanes and for Owns.
type Feed struct {
	*dispatch.Dispatcher

	config    Config
	now       clock.Reading
	scope     Scope
	queues    []string      // from which the pod takes tasks at present
	opensAt   time.Duration // no task starts earlier, so that the first scan can find urgent lanes
	owners    owners
	shared    sharedOwners
	roles     []string // see owners.roles
	silent    silentPods
	aside     asideTasks
	isolation isolation
}

// New returns a feed that takes no tasks until SetScope opens it.
func New(config Config) *Feed {
	f := &Feed{config: config}
	f.Dispatcher = dispatch.New(config.Config, host{f})
	f.owners.config = &f.config
	f.shared.owners.config = &f.config
	return f
}

// Advance sets the time for the following calls.
func (f *Feed) Advance(now clock.Reading) {
	f.now = now
	f.Dispatcher.Advance(now)
}

// firstScanWait is the longest time for which tasks wait for the first scan of the lanes.
const firstScanWait = 500 * time.Millisecond

// SetScope selects the queues from which the pod takes tasks, and starts over with all lanes if their
// scope has changed.
func (f *Feed) SetScope(scope Scope, claiming bool) {
	if scope != f.scope {
		f.scope = scope
		f.queues = nil
		f.SetQueues(nil)
		f.setOwners(f.owners.view, scope.Session)
		f.config.Finder.SetTakesTasks(false)
		f.config.Finder.ForgetFiled()
	}

	closed := func(queue string) bool { return !claiming || f.owners.view == nil || f.config.Filter.OnHold(queue) }
	all := f.config.Finder.Queues
	if !slices.ContainsFunc(all, func(queue string) bool { return closed(queue) == slices.Contains(f.queues, queue) }) {
		return
	}
	if len(f.queues) == 0 {
		f.opensAt = f.now.Mono + firstScanWait
	}
	f.queues = slices.DeleteFunc(slices.Clone(all), closed)
	f.SetQueues(f.queues)
	f.config.Finder.SetTakesTasks(len(f.queues) > 0)
}

// Serve gives free workers to the lanes with a priority above the given one.
func (f *Feed) Serve(free, above int) {
	if f.now.Mono >= f.opensAt && !f.Isolating() {
		f.Assign(free, above)
	}
}

// Loaded implements plan.Tasks.
func (f *Feed) Loaded() (priority int, since time.Duration, ok bool) {
	if t := f.NextLoaded(); t != nil {
		return t.Lane().Priority, t.Since(), true
	}
	return 0, 0, false
}

// Changed processes a change notification.
func (f *Feed) Changed(change *storetype.Change) {
	if offer, ok := dispatch.DecodeOffer(change.Key); ok {
		f.silent.noteOffer(offer.From, f.now.Store)
		f.HandleOffer(&offer)
		return
	}
	if change.Queue == keyspace.WaitingQueue && lane.LineAt(clock.FromTime(change.Due)) >= lane.FirstPlainLine {
		f.config.Finder.ExpectTasks()
	}
	if strings.HasPrefix(change.Key, keyspace.JobPrefix) {
		f.HandleChange(change)
	}
}

// backlogAfter is how long lanes must wait for workers before the pod's heartbeat reports that.
const backlogAfter = 150 * time.Millisecond

// Waiting reports whether a lane waits for a worker.
func (f *Feed) Waiting() bool { return f.Activity().WaitingSince != 0 }

// Backlogged reports whether the pod has tasks that it cannot start.
func (f *Feed) Backlogged() bool {
	activity := f.Activity()
	failing := activity.LastFailure != 0 && f.now.Mono-activity.LastFailure < 2*fleet.HeartbeatInterval
	return failing || f.Waiting() && f.now.Mono-activity.WaitingSince >= backlogAfter
}

// Stalled reports whether tasks wait and no worker has become free for a while.
func (f *Feed) Stalled() bool {
	activity := f.Activity()
	return f.Waiting() && f.now.Mono-max(activity.WaitingSince, activity.LastTurn) >= backlogAfter
}

// Wait returns how long the event loop may sleep before the feed needs it.
func (f *Feed) Wait() time.Duration {
	wait := f.Dispatcher.Wait()
	if f.Waiting() {
		wait = min(wait, backlogAfter)
	}
	if len(f.aside.list) > 0 {
		wait = min(wait, f.aside.checkAt-f.now.Mono)
	}
	return wait
}
