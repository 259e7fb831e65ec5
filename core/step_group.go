package core

import (
	"encoding/json"
	"fmt"
	"slices"
)

// A groupState is the record of a concurrency group, which acts as a cluster-wide semaphore. Each
// pod has one entry, which lists the slots that the pod holds and waits for. A pod replaces its
// whole entry on every write, so the next write repairs the effect of a lost response or a leaked
// slot.
type groupState struct {
	Format int           `json:"f"`
	Pods   []groupMember `json:"pods,omitempty"`
	Starts startLog      `json:"starts,omitzero"` // recent starts of jobs that have a rate limit

	// The remaining fields belong to a migration (R33). Closed and Opened are move IDs.
	Closed micros      `json:"closed,omitempty"` // the group has moved away, and grants no slots here
	Opened micros      `json:"opened,omitempty"` // the group has arrived
	Other  *otherFleet `json:"other,omitempty"`  // nil if the source's pods hold no slots
}

// An otherFleet counts the slots that the pods of a migration's source still hold.
type otherFleet struct {
	Slots   int `json:"slots"`
	Limit   int `json:"n,omitempty"`
	Pending int `json:"p,omitempty"`
}

// awaited reports whether this store must not grant slots, because the group may be in use in the other
// store. That also applies to a source, if its previous move ended before the group had arrived.
func (gs *groupState) awaited(mv *move) bool {
	if mv.outgoing() {
		return mv.Follows && gs.Opened < mv.Previous
	}
	return mv.twoFleets() && gs.Opened < mv.ID && !breakGroupMove
}

// endMove drops the fields of a migration that has ended.
func (gs *groupState) endMove(mv *move) {
	if !mv.twoFleets() && max(gs.Closed, gs.Opened) <= mv.id() {
		gs.Closed, gs.Opened, gs.Other = 0, 0, nil
	}
}

// A groupMember is one pod's entry in a concurrency group.
type groupMember struct {
	Pod       string   `json:"id"`          // identifies the running pod across its sessions
	Session   string   `json:"s"`           // current session, which other pods check for liveness
	Jobs      []string `json:"j,omitempty"` // job ID for each slot held
	Limit     int      `json:"n,omitempty"` // lowest group limit among Jobs
	Waits     []micros `json:"w,omitempty"` // due times of the runs that wait for a slot, oldest first
	WaitLimit int      `json:"l,omitempty"` // lowest group limit among the waiting runs
	Pending   int      `json:"p,omitempty"` // slots of rate-limited jobs whose start is not in Starts yet
	Unused    int      `json:"u,omitempty"` // running total of those slots that the pod released without a claim
}

const (
	maxGroupSlots   = 200 // maximum number of slots in a group
	maxGroupWaiters = 20  // maximum number of waiting runs that one pod lists
)

// A slotRequest asks for a slot in a concurrency group for one run.
type slotRequest struct {
	job   string
	limit int
	since micros // when the run was due
	rate  Rate
}

func (r *slotRequest) sameLimits(o *slotRequest) bool { return r.limit == o.limit && r.rate == o.rate }

// grant hands out free slots to a pod's requests, oldest first. me holds the slots that the pod
// already has. It returns the new group state and the jobs that received a slot. Slots held by dead
// pods are freed.
//
// Jobs in one group can specify different limits. A request is granted only if it respects its own
// limit, the limit of every job that holds a slot, and the limit of every run that has waited
// longer. The last condition prevents starvation of jobs with a lower limit.
//
// A request with a rate limit must also fit into that rate. A slot counts towards the rate from the
// moment it is granted. It is logged as a start only when its pod reports that the handler has
// started or never will, so a delay between the grant and the start cannot break the limit.
func (gs *groupState) grant(me groupMember, requests []slotRequest, now micros, alive func(session string) liveness) (next groupState, granted []string) {
	next = groupState{Format: formatVersion, Closed: gs.Closed, Opened: gs.Opened, Other: gs.Other}
	taken, most := len(me.Jobs), lowerLimit(maxGroupSlots, me.Limit)
	pending, started := me.Pending, 0
	if o := gs.Other; o != nil && !breakGroupMove {
		taken, most, pending = taken+o.Slots, lowerLimit(most, o.Limit), pending+o.Pending
	}
	for _, m := range gs.Pods {
		switch {
		case m.Pod == me.Pod:
			started += max(0, m.Pending-me.Pending-max(0, me.Unused-m.Unused))
		case alive(m.Session) == dead:
			started += m.Pending
		default:
			next.Pods = append(next.Pods, m)
			taken, most, pending = taken+len(m.Jobs), lowerLimit(most, m.Limit), pending+m.Pending
		}
	}
	next.Starts = gs.Starts.advance(now, started, pending, requests)
	me.Jobs, me.Waits, me.WaitLimit = slices.Clone(me.Jobs), nil, 0
	for _, w := range requests {
		before, limit := next.waitersBefore(w.since, me.Pod)
		if len(me.Waits) == 0 && taken+before < min(w.limit, limit, most) && next.Starts.admits(w.rate, now, pending+before) {
			if !w.rate.IsZero() {
				me.Pending, pending = me.Pending+1, pending+1
			}
			me.Limit, most = lowerLimit(w.limit, me.Limit), min(w.limit, most)
			me.Jobs, granted = append(me.Jobs, w.job), append(granted, w.job)
			slices.Sort(me.Jobs)
			taken++
			continue
		}
		if len(me.Waits) < max(1, maxGroupWaiters-len(next.Pods)/2) { // list fewer waiters in a large cluster, to bound the record size
			me.Waits = append(me.Waits, w.since)
		}
		me.WaitLimit = lowerLimit(w.limit, me.WaitLimit)
	}
	if len(me.Jobs)+len(me.Waits) > 0 {
		next.Pods = append(next.Pods, me)
	}
	return next, granted
}

// lowerLimit returns the lower of two limits. If b is 0, which means no limit, it returns a.
func lowerLimit(a, b int) int {
	if b == 0 {
		return a
	}
	return min(a, b)
}

// waitersBefore returns the number of waiting runs that were due before t, and the lowest limit
// among them. Ties are broken by pod ID.
func (gs *groupState) waitersBefore(t micros, pod string) (n, limit int) {
	limit = maxGroupSlots
	for i := range gs.Pods {
		m := &gs.Pods[i]
		for _, w := range m.Waits {
			if w < t || w == t && m.Pod < pod {
				n, limit = n+1, min(limit, m.WaitLimit)
			}
		}
	}
	return n, limit
}

// member returns the entry for pod, or the zero value if the pod has none.
func (gs *groupState) member(pod string) groupMember {
	for _, m := range gs.Pods {
		if m.Pod == pod {
			return m
		}
	}
	return groupMember{}
}

// slotsInUse returns the number of slots held by all pods.
func (gs *groupState) slotsInUse() int {
	n := 0
	for i := range gs.Pods {
		n += len(gs.Pods[i].Jobs)
	}
	return n
}

func decodeGroup(r *Record) (groupState, error) {
	var gs groupState
	if r.Version == 0 {
		return gs, nil
	}
	if err := json.Unmarshal(r.State, &gs); err != nil {
		return gs, fmt.Errorf("decode group: %w", err)
	}
	if gs.Format > formatVersion {
		return gs, fmt.Errorf("decode group: %w", ErrFormat)
	}
	return gs, nil
}

// groupLimit returns the job's limit on concurrent runs in its group. The default is 1, unless the
// job has a rate limit.
func (j *Job) groupLimit() int {
	if j.GroupLimit == 0 && !j.GroupRate.IsZero() {
		return maxGroupSlots
	}
	return max(j.GroupLimit, 1)
}
