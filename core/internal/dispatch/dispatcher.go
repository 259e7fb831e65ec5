package dispatch

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// Config holds the settings of a pod that affect its tasks.
type Config struct {
	Workers int // the most workers that tasks may use
	Queues  []lane.Share
	Stripes []int // all stripes of the store
}

// A Dispatcher holds what one pod knows about the waiting tasks. It is not safe for concurrent use.
type Dispatcher struct {
	config    Config
	host      Host
	now       clock.Reading
	queues    []string                      // the queues from which the pod takes tasks at present
	overrides map[string]semaphore.Override // by group

	lanes     map[laneKey]*laneState
	tasks     map[string]*Task    // by record key
	laneCount map[string]int      // by queue
	outdated  map[*laneState]bool // lanes that do not follow the latest shares yet
	longHeads longHeads
	departed  departures
	lastTurn  map[tier]time.Duration
	chooser   *lane.Chooser[*laneState]
	sleeping  clock.Alarms[*laneState]
	stages    stageCounts
	loaded    []*Task // oldest first; includes tasks that have left that stage

	lastTraits *traits // of the newest task, for reuse

	reads    readQueue
	fetches  fetchQueue
	offers   offerQueues
	helpedAt time.Duration            // when an offer with a topic was last taken
	repeats  clock.Alarms[*laneState] // lanes with open offers
	overflow overflow
	activity Activity
}

// Activity holds the monotonic times from which a pod derives its load. A time is 0 if there is none.
type Activity struct {
	WaitingSince time.Duration // since when some lane has waited for a worker
	LastTurn     time.Duration // when a lane last got a worker
	LastOffer    time.Duration // to all pods
	LastFailure  time.Duration // when a store call last failed
}

// New returns a Dispatcher that takes no tasks until SetQueues is called.
func New(config Config, host Host) *Dispatcher {
	return &Dispatcher{
		config:    config,
		host:      host,
		lanes:     map[laneKey]*laneState{},
		tasks:     map[string]*Task{},
		laneCount: map[string]int{},
		outdated:  map[*laneState]bool{},
		lastTurn:  map[tier]time.Duration{},
		chooser:   lane.NewChooser[*laneState](config.Workers, config.Queues),
		overflow:  overflow{readyAt: clock.Never},
	}
}

// Advance sets the time for the following calls.
func (d *Dispatcher) Advance(now clock.Reading) {
	d.now = now
	d.now.Mono = max(now.Mono, 1)
	d.departed.expire(d.now.Mono)
	for l := range d.outdated {
		if !l.preparesStart() {
			d.reassign(l)
		}
	}
	d.sleeping.Ring(d.now.Mono, d.update)
	d.repeats.Ring(d.now.Mono, d.queueForOffers)
}

// SetQueues selects the queues from which the pod takes tasks, and forgets the unclaimed tasks of
// the others.
func (d *Dispatcher) SetQueues(queues []string) {
	d.queues = queues
	d.departed = departures{} // a store that was rolled back has older versions
	for _, l := range d.lanes {
		if !slices.Contains(queues, l.id.Queue) {
			d.abandon(l)
		}
	}
}

// Assign gives free workers to the lanes with a priority above the given one. The number includes
// the workers that are [Dispatcher.Reserved] already.
func (d *Dispatcher) Assign(free, above int) {
	for {
		l, ok := d.chooser.Next(free-d.Reserved(), above)
		if !ok {
			return
		}
		d.activity.LastTurn = d.now.Mono
		d.lastTurn[l.tier()] = d.now.Mono
		l.offering.waitingSince = d.now.Mono
		if !d.beginTurn(l) {
			d.awaitRead(l)
		}
		d.update(l)
	}
}

// Flush offers the tasks that have got no worker, and starts the store calls that the lanes need.
func (d *Dispatcher) Flush() {
	d.sendOffers()
	d.startReads()
	d.startFetches()
	d.findForgotten()

	switch {
	case !d.chooser.LacksWorkers():
		d.activity.WaitingSince = 0
	case d.activity.WaitingSince == 0:
		d.activity.WaitingSince = d.now.Mono
	}
}

// Wait returns how long the host may sleep before it calls Advance, Assign and Flush again.
func (d *Dispatcher) Wait() time.Duration {
	now := d.now.Mono
	return min(d.sleeping.Wait(now), d.repeats.Wait(now), d.offers.wait(now), d.fetches.wait(now), d.nextSearch())
}

// Reserved returns the number of free workers that wait for a read or for a claim to be prepared.
func (d *Dispatcher) Reserved() int { return d.stages.preparing() + d.reads.workers }

// Workers returns the number of workers that tasks use or have reserved.
func (d *Dispatcher) Workers() int { return d.chooser.Workers() }

// Count returns the number of tasks at a stage of their turn.
func (d *Dispatcher) Count(stage Stage) int { return d.stages[stage] }

// Activity returns the times of recent events.
func (d *Dispatcher) Activity() Activity { return d.activity }

// Tracks reports whether the pod knows of parked jobs in a lane.
func (d *Dispatcher) Tracks(id lane.ID) bool { return d.lanes[laneKey{id: id}] != nil }
