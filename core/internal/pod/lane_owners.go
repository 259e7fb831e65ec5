package pod

import (
	"cmp"
	"slices"

	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/core/internal/step"
)

// laneOwners divides the lanes between the pods (R38). It is not safe for concurrent use.
type laneOwners struct {
	stripes int
	view    *fleet.View
	self    string
	shares  map[taskClass]*laneShare
}

// A taskClass holds the properties of a task that decide which pods can run it.
type taskClass struct{ queue, handler string }

func classOf(spec *jobdef.Spec) taskClass {
	return taskClass{spec.QueueName(), spec.QualifiedHandler()}
}

// A laneShare is this pod's part of the tasks of one class.
type laneShare struct {
	stripes []int
	owner   []string // the session that serves each stripe
	own     []bool   // by stripe
	home    []bool   // by stripe: this pod ranks first even if no pod is bypassed
	behind  []bool   // by stripe: a pod that ranks before this one has a backlog
}

func (o *laneOwners) setView(view *fleet.View, self string) {
	if view != o.view || self != o.self {
		o.view = view
		o.self = self
		o.shares = nil
	}
}

// shareOf returns the pod's part of the tasks with the given queue and handler.
func (o *laneOwners) shareOf(queue, handler string) *laneShare {
	class := taskClass{queue, handler}
	if share := o.shares[class]; share != nil {
		return share
	}

	able := map[string]*fleet.Info{}
	for _, peer := range o.view.Eligible {
		if peer.ID != o.self && peer.Status.Lanes && peer.Status.ListsHandler(handler) {
			able[peer.ID] = &peer.Status
		}
	}
	pods := slices.DeleteFunc(slices.Clone(o.view.Pods[queue]), func(p assign.Assignee) bool { return able[p.Session] == nil })
	pods = append(pods, assign.NewAssignee(o.self, assign.Version, assign.StickyPeriod{}))
	assignment := assign.New(assign.Key{Queue: queue, IgnoreSticky: true}, o.stripes, pods)

	healthy, failing := map[string]bool{}, map[string]bool{}
	for peer := range o.view.Takers(queue, handler) {
		failing[peer.ID] = peer.Status.Fails(handler)
		healthy[peer.ID] = !failing[peer.ID]
	}
	share := &laneShare{}
	for stripe, ranking := range assignment.Rank {
		owner := ownerOf(pods, ranking, healthy, failing)
		share.owner = append(share.owner, owner)
		share.own = append(share.own, owner == o.self)
		share.home = append(share.home, pods[ranking[0]].Session == o.self)
		share.behind = append(share.behind, owner != o.self && able[owner].Backlog)
		if owner == o.self {
			share.stripes = append(share.stripes, stripe)
		}
	}
	o.shares = lazymap.Set(o.shares, class, share)
	return share
}

// ownerOf returns the session that serves a stripe. If the first pod is bypassed, a healthy pod
// replaces it even if it is full, because a pod that fails fast always has free workers (R47).
func ownerOf(pods []assign.Assignee, ranking []int, healthy, failing map[string]bool) string {
	firstWith := func(wanted func(*assign.Assignee) bool) string {
		for _, i := range ranking {
			if wanted(&pods[i]) {
				return pods[i].Session
			}
		}
		return ""
	}
	if first := &pods[ranking[0]]; !first.Bypassed {
		return first.Session
	}
	return cmp.Or(
		firstWith(func(p *assign.Assignee) bool { return !p.Bypassed && !failing[p.Session] }),
		firstWith(func(p *assign.Assignee) bool { return healthy[p.Session] }),
		firstWith(func(p *assign.Assignee) bool { return !p.Bypassed }),
	)
}

// stripeOf returns the stripe whose pod serves all of a group's line.
func (o *laneOwners) stripeOf(line lane.Line) int { return int(line) % o.stripes }

// stripeFor returns the stripe that decides which pod serves a record of the given lane and stripe.
func (o *laneOwners) stripeFor(id *lane.ID, stripe int) int {
	if id.Group != "" {
		return o.stripeOf(id.Line())
	}
	return stripe % o.stripes
}

// waitsForOtherPod reports whether a task whose handler this pod lacks blocks the later tasks of its
// lane. Any goroutine may call it.
func (pod *Pod) waitsForOtherPod(entry *step.LaneEntry) bool {
	return entry.Ordered || entry.Width == 1 && pod.peerTakes(taskClass{entry.Queue, entry.Handler})
}

// peerTakes reports whether an eligible pod can run a class of tasks. Any goroutine may call it.
func (pod *Pod) peerTakes(class taskClass) bool {
	return slices.ContainsFunc(pod.shared.view.Load().Eligible, func(peer *fleet.Peer) bool {
		return slices.Contains(peer.Status.Queues, class.queue) && peer.Status.ListsHandler(class.handler)
	})
}

// ownsGroupLane reports whether a group's lane is assigned to this pod.
func (pod *Pod) ownsGroupLane(id *lane.ID, handler string) bool {
	owners := &pod.lanes.owners
	return owners.shareOf(id.Queue, handler).own[owners.stripeOf(id.Line())]
}

// ownerIsBehind reports whether a group's lane is assigned to another pod that has a backlog.
func (pod *Pod) ownerIsBehind(id *lane.ID, handler string) bool {
	owners := &pod.lanes.owners
	return owners.shareOf(id.Queue, handler).behind[owners.stripeOf(id.Line())]
}

// reassignLanes adapts the lanes to a new view of the cluster.
func (pod *Pod) reassignLanes(now clock.Reading) {
	owners := &pod.lanes.owners
	if !slices.Equal(laneServers(owners.view), laneServers(pod.fleet.view)) {
		pod.shared.scan.hurry()
	}
	owners.setView(pod.fleet.view, pod.session.id)

	needsHelp := func(peer *fleet.Peer) bool { return peer.ID != pod.session.id && peer.Status.Backlog }
	helping := slices.ContainsFunc(pod.fleet.view.All, needsHelp) && !pod.lanes.chooser.Waiting()
	pod.shared.scan.helping.Store(helping)
	if helping {
		clock.Signal(pod.shared.scan.wake)
	}

	for _, l := range pod.lanes.byID {
		if l.id.Group != "" {
			continue
		}
		if stripes := owners.shareOf(l.id.Queue, l.handler).stripes; !slices.Equal(stripes, l.stripes) {
			l.stripes = stripes
			l.tasks = nil
			l.rewind(0)
			pod.updateLane(l, now)
		}
	}
}

// laneServers returns the sorted sessions of the pods that serve their lanes, even if slowly.
func laneServers(view *fleet.View) (sessions []string) {
	if view == nil {
		return nil
	}
	for _, peer := range view.Eligible {
		suspected := func(p assign.Assignee) bool { return p.Session == peer.ID && p.Bypassed && !peer.Status.Full }
		if queues := peer.Status.Queues; len(queues) > 0 && !slices.ContainsFunc(view.Pods[queues[0]], suspected) {
			sessions = append(sessions, peer.ID)
		}
	}
	slices.Sort(sessions)
	return sessions
}
