// Package plan decides what a pod does next with the jobs that it holds, and who gets the next free
// worker. It performs no I/O, and takes the time from its caller. DESIGN.md explains the rules.
package plan

import (
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
)

// Config holds the settings of a pod that affect the plan.
type Config struct {
	Workers     int
	TaskWorkers int // the most workers that tasks may use
	Queues      []string
}

// Tasks is what the plan knows about the task dispatcher.
type Tasks interface {
	// Reserved returns the number of free workers that tasks have reserved for their turns.
	Reserved() int

	// Workers returns the number of workers that tasks use or have reserved.
	Workers() int

	// Loaded describes the first task that can be claimed, and the monotonic time since which it could.
	Loaded() (priority int, since time.Duration, ok bool)
}

// Conditions are the facts from outside that limit the claims.
type Conditions struct {
	ClaimsFrom clock.Micros // clock.Never while claims are suspended
	Stalled    bool         // long runs occupy all workers
	CPUBound   bool         // runs wait for a CPU, although workers are free
}

// An Entry is the plan's part of a held job. A job can have a timer, a place in the order and a
// reservation at the same time.
type Entry struct {
	Job any // returned in an Action

	timer, place, deadline node

	need        Need
	flexible    bool // the timer may fire early if a batch is sent anyway
	reservation Reservation
}

// Time returns the earlier of the job's timer and its place in the order, or clock.Never.
func (e *Entry) Time() clock.Micros { return min(e.timer.time(), e.place.time()) }

// A Plan holds the timers, the waiting jobs and the workers of one pod. It is not safe for concurrent use.
type Plan struct {
	config     Config
	tasks      Tasks
	now        clock.Reading
	conditions Conditions

	timers  heap
	waiting waiting
	workers ledger
	early   earlyClaims
	rates   rates

	burstSince   time.Duration // since when jobs have been claimed while others were due; otherwise 0
	lastClaim    time.Duration // when a job last got a worker
	lastLateness clock.Micros  // of that claim
}

// New returns a plan that claims nothing until Prepare is called.
func New(config Config, tasks Tasks) *Plan {
	config.Queues = slices.Clone(config.Queues)
	return &Plan{config: config, tasks: tasks, conditions: Conditions{ClaimsFrom: clock.Never}, waiting: newWaiting(len(config.Queues))}
}

// Advance sets the time for the following calls.
func (p *Plan) Advance(now clock.Reading) {
	p.now = now
	p.workers.advance(now.Store)
}

// Prepare updates the facts that hold for all claims of one round of the event loop.
func (p *Plan) Prepare(conditions Conditions) {
	p.conditions = conditions
	p.prepareEarlyClaims()
	p.checkBurst()
	p.forgetIdleReceivers()
}

// Rewind shifts the timers and reservations after the store's time has stepped back. The places in the
// order are mostly due times, and stay as they are.
func (p *Plan) Rewind(back clock.Micros) {
	p.timers.shift(-back)
	p.workers.shift(-back)
	p.early.lastClaim = 0
	p.early.lastSpread = 0
}

// SetTimer has Next return a [Write] for the job at the given time, whether or not a worker is free.
func (p *Plan) SetTimer(e *Entry, at clock.Micros) {
	e.flexible = false
	p.timers.push(e, &e.timer, at, 0)
}

// SetFlexibleTimer is like SetTimer, but lets the write join a batch up to [Plan.BatchWindow] earlier.
func (p *Plan) SetFlexibleTimer(e *Entry, at clock.Micros) {
	p.SetTimer(e, at)
	e.flexible = true
}

// Remove clears the job's timer and its place in the order, and ends its wait for a listing.
func (p *Plan) Remove(e *Entry) {
	e.timer.remove()
	e.place.remove()
	p.Release(e, ForListing)
}

// MayClaim reports whether claims are neither suspended nor paused.
func (p *Plan) MayClaim() bool { return p.now.Store >= p.conditions.ClaimsFrom }
