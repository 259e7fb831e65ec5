package dispatch

import (
	"cmp"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
)

// A Task is a record at one place in a lane. A record that moves becomes another Task. Tasks are the
// largest part of a pod's heap in a backlog, so the fields fit into 128 bytes.
type Task struct {
	place
	*traits

	lane    *laneState
	version uint64
	ready   clock.Micros // see step.State.ReadyAt
	running bool         // the record shows a claim

	known     bool // the pod had seen the task before the latest read of its lane began
	confirmed bool // the pod knows every task that must precede this one (R51)
	shared    bool // the task has been offered, by this pod or to it
	guest     bool // another pod owns the task

	stage     Stage
	loading   bool          // a load is queued or in flight
	postponed uint8         // turns that have changed nothing, up to maxPostponements
	notBefore clock.Micros  // the end of the delay after such a turn
	since     time.Duration // when the stage began
	firstTurn time.Duration // when this version first got a worker
	record    any           // see Observation.Record
	newer     *Observation  // the latest observation since the claim was sent

	offer *offerState // nil until Task.ensureOffer is called; never nil for a guest
}

// traits holds the properties that the tasks of a lane usually share. It is immutable.
type traits struct {
	handler string
	width   int // see lane.Label.Width
	ordered bool
	foreign bool // the pod cannot run the task, but later tasks must not pass it
}

// A place orders the tasks of a lane.
type place struct {
	at  clock.Micros
	rev uint64 // orders equal times in a group; 0 without a group
	key string
}

func placeOf(o *Observation) place {
	if o.Group == "" { // a change notification does not show the revision
		return place{at: o.At, key: o.Key}
	}
	return place{at: o.At, rev: o.Rev, key: o.Key}
}

func (p place) hash() uint64 {
	return keyspace.Hash(p.key) ^ keyspace.Mix(keyspace.Mix(p.rev)^uint64(p.at))
}

func (p place) compare(other place) int {
	if p.at != other.at {
		return cmp.Compare(p.at, other.at)
	}
	return cmp.Or(cmp.Compare(p.rev, other.rev), strings.Compare(p.key, other.key))
}

func comparePlaces(a, b *Task) int { return a.compare(b.place) }

func (d *Dispatcher) newTask(l *laneState, o *Observation) *Task {
	own := traits{handler: o.Handler, width: o.Width, ordered: o.Ordered}
	own.foreign = o.Handler != l.handler && !d.host.Share(o.Queue, o.Handler).Runs
	if d.lastTraits == nil || *d.lastTraits != own {
		d.lastTraits = new(own)
	}
	t := &Task{place: placeOf(o), traits: d.lastTraits, lane: l}
	t.refresh(o)
	return t
}

// matches reports whether an observation shows the task at its place and with its label.
func (t *Task) matches(o *Observation) bool {
	sameLabel := o.Handler == t.handler && o.Width == t.width && o.Ordered == t.ordered
	return o.InLane && sameLabel && placeOf(o) == t.place && o.Lane() == t.lane.id
}

// refresh copies the state of the record from an observation that matches the task.
func (t *Task) refresh(o *Observation) {
	if o.Version != t.version {
		t.version = o.Version
		t.record = nil
		t.firstTurn = 0
		t.notBefore = 0
		t.repeatOffer()
	}
	t.ready = o.Ready
	t.running = o.Running
	if o.Record != nil {
		t.record = o.Record
	}
}

// serial reports whether the task's group starts one task at a time, and so keeps their order.
func (t *Task) serial() bool { return (&lane.Label{Width: t.width}).Serial() }

// readyAt returns when the task can have a turn.
func (t *Task) readyAt() clock.Micros { return max(t.ready, t.notBefore) }

// Key returns the key of the task's record.
func (t *Task) Key() string { return t.key }

// Lane returns the task's lane.
func (t *Task) Lane() lane.ID { return t.lane.id }

// Stage returns the stage of the task's turn.
func (t *Task) Stage() Stage { return t.stage }

// Since returns the monotonic time at which the task's stage began.
func (t *Task) Since() time.Duration { return t.since }

// FirstTurn returns the monotonic time at which the task first got a worker for its next attempt.
func (t *Task) FirstTurn() time.Duration { return t.firstTurn }

// Record returns the [Observation.Record] of a task that has been loaded.
func (t *Task) Record() any { return t.record }

// Unload drops the record of a task without a worker. It is loaded again before the claim.
func (t *Task) Unload() { t.record = nil }

// Guest reports whether another pod owns the task and has offered it.
func (t *Task) Guest() bool { return t.guest }

// Shared reports whether other pods may be about to take the task.
func (t *Task) Shared() bool { return t.shared }

// Outranked reports whether a task of the same queue with a higher priority waits for a worker.
func (t *Task) Outranked() bool { return t.lane.contender.Outranked() }

// HasSuccessor reports whether another task of the lane will soon be able to use the task's group slot.
func (t *Task) HasSuccessor(now clock.Micros) bool {
	l := t.lane
	due := l.ownReadyAt() <= now || len(l.guests) > 0
	return t.SuccessorHasWorker() || l.pace.busy && due && !l.contender.Permits().Throttled()
}

// SuccessorHasWorker reports whether a worker is reserved for a task of the lane that has yet to
// request its group slot.
func (t *Task) SuccessorHasWorker() bool {
	l := t.lane
	return l.readers+l.stages[Loading]+l.stages[Loaded] > 0
}
