package semaphore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/errs"
	"github.com/belfry-io/belfry/core/internal/format"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/meta"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

const (
	// Poll is the interval for polling a group's record, because change notifications can be lost.
	Poll = time.Second

	maxGroupWaiters = 20 // maximum number of waiting runs that one pod lists
)

// A State is the record of a concurrency group, which acts as a cluster-wide semaphore. Each
// pod has one entry, which lists the slots that the pod holds and waits for. A pod replaces its
// whole entry on every write, so the next write repairs the effect of a lost response or a leaked
// slot.
type State struct {
	Format int      `json:"f"`
	Pods   []Member `json:"pods,omitempty"`
	StartLogs
	Pace Pace `json:"pace,omitzero"` // only in the record of a queue's rate

	// The remaining fields belong to a migration (R33). Closed and Opened are move IDs.
	Closed clock.Micros `json:"closed,omitempty"` // the group has moved away, and grants no slots here
	Opened clock.Micros `json:"opened,omitempty"` // the group has arrived
	Other  *OtherFleet  `json:"other,omitempty"`  // nil if the source's pods hold no slots
}

// An OtherFleet counts the slots that the pods of a migration's source still hold.
type OtherFleet struct {
	Slots   int `json:"slots"`
	Limit   int `json:"n,omitempty"`
	Pending int `json:"p,omitempty"`
}

// Awaited reports whether this store must not grant slots, because the group may be in use in the
// other store. That also applies to a source, if its previous move ended before the group had
// arrived.
func (group *State) Awaited(move *meta.Move) bool {
	if move.Outgoing() {
		return move.Follows && group.Opened < move.Previous
	}
	return move.TwoFleets() && group.Opened < move.ID && !simswitch.BreakGroupMove
}

// EndMove drops the fields of a migration that has ended.
func (group *State) EndMove(move *meta.Move) {
	if !move.TwoFleets() && max(group.Closed, group.Opened) <= move.IDOrZero() {
		group.Closed = 0
		group.Opened = 0
		group.Other = nil
	}
}

// A Member is one pod's entry in a concurrency group.
type Member struct {
	Pod       string         `json:"id"`          // identifies the running pod across its sessions
	Session   string         `json:"s"`           // current session, which other pods check for liveness
	Jobs      []string       `json:"j,omitempty"` // job ID for each slot held; "" between two runs
	Limit     int            `json:"n,omitempty"` // lowest group limit among Jobs
	Waits     []clock.Micros `json:"w,omitempty"` // due times of the runs that wait for a slot, oldest first
	WaitLimit int            `json:"l,omitempty"` // lowest group limit among the waiting runs
	Pending   int            `json:"p,omitempty"` // slots of rate-limited jobs whose start is not in Starts yet
	Unused    int            `json:"u,omitempty"` // running total of those slots that the pod released without a start
	Demand    Demand         `json:"d,omitzero"`  // only in the record of a queue's rate

	// ClockLag is how far the pod's estimate of the time may be behind. Grant logs its starts that much later.
	ClockLag clock.Micros `json:"-"`

	// StartedBy is optional. None of the starts that the pod reports is later.
	StartedBy clock.Micros `json:"-"`
}

// A Request asks for a slot in a concurrency group for one run.
type Request struct {
	Limits

	Job    string
	Recurs bool         // the run belongs to a job, and not to a task
	Due    clock.Micros // when the run became due
	Since  clock.Micros // the run's position in the group's order
}

// A usage counts the slots of a group.
type usage struct {
	taken    int
	limit    int // the lowest among them
	pending  int // see Member.Pending
	returned int // pending slots that the writing pod has released unused since its previous write
}

// settle returns the state without the entries of the writing pod and of dead pods. It logs their
// pending starts that have happened or may have.
func (group *State) settle(me *Member, requests []Request, now clock.Micros, alive func(session string) step.Liveness) (State, usage) {
	next := State{Format: format.Version, Closed: group.Closed, Opened: group.Opened, Other: group.Other}
	used := usage{taken: len(me.Jobs), limit: LowerLimit(jobdef.MaxGroupSlots, me.Limit), pending: me.Pending}
	started := StartCount{At: min(cmp.Or(me.StartedBy, now), now+clock.Millisecond)} // the clock may have stepped back
	if o := group.Other; o != nil && !simswitch.BreakGroupMove {
		used.taken += o.Slots
		used.limit = LowerLimit(used.limit, o.Limit)
		used.pending += o.Pending
	}
	for _, m := range group.Pods {
		switch {
		case m.Pod == me.Pod:
			used.returned = max(0, me.Unused-m.Unused)
			started.N += max(0, m.Pending-me.Pending-used.returned)
		case alive(m.Session) == step.Dead:
			started = StartCount{At: now, N: started.N + m.Pending}
		default:
			next.Pods = append(next.Pods, m)
			used.taken += len(m.Jobs)
			used.limit = LowerLimit(used.limit, m.Limit)
			used.pending += m.Pending
		}
	}
	started.At += me.ClockLag
	next.StartLogs = group.Advance(now, started, used.pending, requests)
	me.ClockLag = 0
	me.StartedBy = 0
	return next, used
}

// Grant hands out free slots to a pod's requests, oldest first. me holds the slots that the pod
// already has. It returns the new group state and the jobs that received a slot. Slots held by dead
// pods are freed.
//
// Jobs in one group can specify different limits. A request is granted only if it respects its own
// limit, the limit of every job that holds a slot, and the limit of every run that has waited
// longer. The last condition prevents starvation of jobs with a lower limit.
//
// A request must also fit into its own rate and into the shared rates. A slot counts towards them from the
// moment it is granted. It is logged as a start only when its pod reports that the handler has
// started or never will, so a delay between the grant and the start cannot break the limit.
func (group *State) Grant(me Member, requests []Request, now clock.Micros, alive func(session string) step.Liveness) (next State, granted []string) {
	next, used := group.settle(&me, requests, now, alive)

	// Grant the requests in order. Once one request waits, all later requests wait behind it.
	me.Jobs = slices.Clone(me.Jobs)
	me.Waits = nil
	me.WaitLimit = 0
	for _, request := range requests {
		request.Limits = next.Apply(request.Limits, request.Due, now)
		before, limit := next.waitersBefore(request.Since, me.Pod)
		slotFree := !request.Hold && used.taken+before < min(request.Limit, limit, used.limit)
		if len(me.Waits) == 0 && slotFree && next.LogOf(&request.Limits).admits(request.Rate, now, used.pending+before) {
			if !request.Rate.IsZero() {
				me.Pending++
				used.pending++
			}
			me.Limit = LowerLimit(request.Limit, me.Limit)
			used.limit = min(request.Limit, used.limit)
			me.Jobs = append(me.Jobs, request.Job)
			granted = append(granted, request.Job)
			slices.Sort(me.Jobs)
			used.taken++
			continue
		}
		// List fewer waiters in a large cluster, to bound the record size.
		if len(me.Waits) < max(1, maxGroupWaiters-len(next.Pods)/2) {
			me.Waits = append(me.Waits, request.Since)
		}
		me.WaitLimit = LowerLimit(request.Limit, me.WaitLimit)
	}
	if len(me.Jobs)+len(me.Waits) > 0 {
		next.Pods = append(next.Pods, me)
	}
	return next, granted
}

// LowerLimit returns the lower of two limits. If b is 0, which means no limit, it returns a.
func LowerLimit(a, b int) int {
	if b == 0 {
		return a
	}
	return min(a, b)
}

// waitersBefore returns the number of waiting runs that were due before t, and the lowest limit
// among them. Ties are broken by pod ID.
func (group *State) waitersBefore(t clock.Micros, pod string) (n, limit int) {
	limit = jobdef.MaxGroupSlots
	for i := range group.Pods {
		m := &group.Pods[i]
		for _, w := range m.Waits {
			winsTie := w == t && m.Pod < pod
			if w < t || winsTie {
				n++
				limit = min(limit, m.WaitLimit)
			}
		}
	}
	return n, limit
}

// Waiters yields the entries of the pods that wait for a slot, other than the given pod.
func (group *State) Waiters(except string) iter.Seq[*Member] {
	return func(yield func(*Member) bool) {
		for i := range group.Pods {
			if m := &group.Pods[i]; m.Pod != except && len(m.Waits) > 0 && !yield(m) {
				return
			}
		}
	}
}

// HasOtherPods reports whether a pod other than the given one holds a slot or waits for one.
func (group *State) HasOtherPods(except string) bool {
	return slices.ContainsFunc(group.Pods, func(m Member) bool { return m.Pod != except })
}

// FirstWaiter returns the due time of the first run for which a pod other than the given one waits.
func (group *State) FirstWaiter(except string) (since clock.Micros, ok bool) {
	for m := range group.Waiters(except) {
		if !ok || m.Waits[0] < since {
			since, ok = m.Waits[0], true
		}
	}
	return since, ok
}

// AllowsHandover reports whether a slot with the given limit may pass to another run without a write
// (R53). A group can be above its limit after a pod was wrongly declared dead, and must then shrink.
func (group *State) AllowsHandover(limit int) bool {
	for i := range group.Pods {
		limit = LowerLimit(limit, group.Pods[i].Limit)
	}
	return group.SlotsInUse() <= limit
}

// ConcernsOthers reports whether a pod's change of the old state may let another pod's request
// succeed, or needs a slot that another pod would otherwise pass to its own next task.
func (group *State) ConcernsOthers(old *State, pod string) bool {
	before, after := old.Member(pod), group.Member(pod)
	raised := before.Limit > 0 && after.Limit > before.Limit || after.WaitLimit > before.WaitLimit
	makesRoom := raised || group.SlotsInUse() < old.SlotsInUse() || !slices.Equal(before.Waits, after.Waits)
	if _, othersWait := group.FirstWaiter(pod); othersWait && makesRoom {
		return true
	}
	newFirstRequest := len(after.Waits) > 0 && (len(before.Waits) == 0 || after.Waits[0] < before.Waits[0])
	return newFirstRequest && len(group.Pods) > 1
}

// Member returns the entry for pod, or the zero value if the pod has none.
func (group *State) Member(pod string) Member {
	for _, m := range group.Pods {
		if m.Pod == pod {
			return m
		}
	}
	return Member{}
}

// SlotsInUse returns the number of slots held by all pods.
func (group *State) SlotsInUse() int {
	n := 0
	for i := range group.Pods {
		n += len(group.Pods[i].Jobs)
	}
	return n
}

// SameMembers reports whether two states have the same entries, in any order.
func (group *State) SameMembers(other *State) bool {
	differs := func(m Member) bool { return !reflect.DeepEqual(m, other.Member(m.Pod)) }
	return len(group.Pods) == len(other.Pods) && !slices.ContainsFunc(group.Pods, differs)
}

// Idle reports whether the group would grant the same slots without its record.
func (group *State) Idle(now clock.Micros, alive func(session string) step.Liveness) bool {
	next, _ := group.Grant(Member{}, nil, now, alive)
	return len(next.Pods) == 0 && next.IsEmpty()
}

// Decode decodes a group's record. It returns the zero State if the record does not exist.
func Decode(record *storetype.Record) (State, error) {
	var group State
	if record.Version == 0 {
		return group, nil
	}
	if err := json.Unmarshal(record.State, &group); err != nil {
		return group, fmt.Errorf("decode group: %w", err)
	}
	if group.Format > format.Version {
		return group, fmt.Errorf("decode group: %w", errs.ErrFormat)
	}
	return group, nil
}
