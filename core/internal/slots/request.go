package slots

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/semaphore"
)

// A Waiter is the run behind a request. Runs that wait in the same line are its successors.
type Waiter interface {
	// Claiming reports whether a write is in flight that may claim the run.
	Claiming() bool

	// Yields reports whether the run has no worker for its slot, and lets a more urgent run have the slot.
	Yields() bool

	// Shared reports whether other pods may be about to take the run.
	Shared() bool

	// Outranked reports whether a more urgent run of this pod waits for the same workers.
	Outranked() bool

	// Gone reports whether the run has left this pod.
	Gone() bool

	// HasSuccessor reports whether a successor will soon be able to use the slot.
	HasSuccessor(now clock.Micros) bool

	// SuccessorHasWorker reports whether a successor has a worker, and has yet to request a slot.
	SuccessorHasWorker() bool
}

// A Run is a claimed run.
type Run interface {
	// Start returns when the handler was called. If that is 0, decided reports whether it never will be.
	Start() (at clock.Micros, decided bool)
}

// A Request asks for one slot for one run. Once it is granted, it stands for that slot.
type Request struct {
	Group  string
	Job    string
	Limits semaphore.OwnLimits
	Due    clock.Micros // when the run became due
	Since  clock.Micros // the run's position in the group's order
	Waiter Waiter

	Series   any  // equal for the requests that share their history of missed slots
	Recurs   bool // that history outlasts a start, so that not every fire time has to miss a slot first
	Budgeted bool // the request is sent only within the Supply
	Passes   bool // the slot can pass to the pod's next run without a write (R53)

	group   *group
	stage   stage
	limits  semaphore.Limits // with the override
	counted bool             // the slot counts towards a rate, which can be the group's shared rate
	sent    bool             // a write has considered the request
	refused bool
	run     Run
	session string // under which the store has granted the slot
	askedAt time.Duration
	since   time.Duration // when the request was refused or granted, or the slot became a spare
	took    time.Duration // how long the request was pending, or the run used the slot that is now a spare
}

type stage uint8

const (
	released stage = iota
	pending
	reserved // granted, and the run is not claimed yet
	expired  // released while it was reserved
	running
	ended // the run does not need the slot any more
	spare // the slot waits for the next run
)

// Pending reports whether the request waits for a slot. Like the following methods, it accepts nil.
func (r *Request) Pending() bool { return r != nil && r.stage == pending }

// Reserved reports whether a slot is reserved for the request's run.
func (r *Request) Reserved() bool { return r != nil && r.stage == reserved }

// Refused reports whether the request is pending, and has been refused.
func (r *Request) Refused() bool { return r.Pending() && r.refused }

// MayBeGranted reports whether the request is pending, and a write of its group is in flight.
func (r *Request) MayBeGranted() bool { return r.Pending() && r.group.busy }

// passes reports whether the slot can become a spare. A slot with a rate cannot, because each start counts.
func (r *Request) passes() bool { return r.Passes && !r.counted }

func compareRequests(a, b *Request) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Job, b.Job))
}

// A group holds the pod's slots and requests in one concurrency group.
type group struct {
	record

	slots    []*Request
	requests []*Request // in the group's order

	active    bool          // the group is in Table.active
	full      bool          // the latest successful write has refused a request
	stale     bool          // the record has changed, or a request was withdrawn
	moving    bool          // the store takes part in a migration
	syncedAt  time.Duration // when the latest successful write was sent
	grantedAt time.Duration // when a budgeted request last got a slot
	passedAt  time.Duration // when a spare last went to a request
	nextYield time.Duration // see yieldInterval
}

// open returns a group, and has Sync check it.
func (t *Table) open(name string) *group {
	g := t.groups[name]
	if g == nil {
		g = &group{name: name}
		t.groups[name] = g
	}
	t.wake(g)
	return g
}

func (t *Table) wake(g *group) {
	if !g.active {
		g.active = true
		t.active = append(t.active, g)
	}
}

// Requests returns the number of pending requests in a group.
func (t *Table) Requests(name string) int {
	if g := t.groups[name]; g != nil {
		return len(g.requests)
	}
	return 0
}

// Budget returns how many budgeted requests the pod may send to the group of a run. r is the
// run's latest request, or nil. The run may repeat a request without a worker until it gets a slot,
// so that the pod notices a missed slot (R40).
func (r *Request) Budget(supply Supply) int {
	if r != nil && len(r.group.requests) > 0 && supply.LastWorker != 0 && r.group.grantedAt <= supply.LastWorker {
		return max(supply.Workers, 1)
	}
	return supply.Workers
}

// Ask returns the request that stands for want. That is current, which may be nil, if it still has the
// right group and limits. Otherwise want replaces it, and may receive a spare slot at once, without an answer.
func (t *Table) Ask(current, want *Request) *Request {
	want.limits = t.limitsOf(want)
	if (current.Pending() || current.Reserved()) && current.Group == want.Group && current.limits == want.limits {
		return current
	}

	t.Release(current)
	t.extendTimeout(want)
	g := t.open(want.Group)
	want.group = g
	want.stage = pending
	want.askedAt = t.now.Mono
	i, _ := slices.BinarySearchFunc(g.requests, want, compareRequests)
	g.requests = slices.Insert(g.requests, i, want)
	t.reviewSlots(g)
	t.answers = slices.DeleteFunc(t.answers, func(a Answer) bool { return a.Request == want })
	return want
}

// Started records that the run of a reserved slot has been claimed.
func (t *Table) Started(r *Request, run Run) {
	if r.Reserved() {
		t.forgetMiss(r)
		r.stage = running
		r.run = run
	}
}

// Release withdraws a request, or gives up its slot. It accepts nil, and a request that is over.
func (t *Table) Release(r *Request) {
	if r == nil {
		return
	}
	switch g := r.group; r.stage {
	case pending:
		g.removeRequest(r)
		g.stale = true
		r.stage = released
		t.wake(g)
	case reserved, running:
		r.stage = ended
		t.wake(g)
	case expired:
		r.stage = released
	case released, ended, spare:
	}
}

func (g *group) removeRequest(r *Request) {
	i := slices.Index(g.requests, r)
	g.requests = slices.Delete(g.requests, i, i+1)
}

// reserve answers a pending request with a slot that the caller adds to the group.
func (t *Table) reserve(r *Request) {
	r.group.removeRequest(r)
	r.stage = reserved
	r.session = t.session
	r.since = t.now.Mono
	r.took = t.now.Mono - r.askedAt
	if r.Budgeted {
		r.group.grantedAt = t.now.Mono
	}
	t.answers = append(t.answers, Answer{r, Granted})
}
