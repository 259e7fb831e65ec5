package pod

import (
	"slices"
	"strconv"
	"sync"

	"github.com/belfry-io/belfry/core/internal/admission"
	"github.com/belfry-io/belfry/core/internal/assign"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/lazymap"
	"github.com/belfry-io/belfry/internal/base/topic"
)

// laneOwners divides the lanes between the pods (R38). It is not safe for concurrent use.
type laneOwners struct {
	pod    *Pod
	view   *fleet.View
	self   string
	silent []string // the sessions whose shares the pod helps with; see silentPods
	shares map[admission.Class]*dispatch.Share
	roles  []string // see rolesIn

	// The dispatcher requests the same share several times for each task.
	lastClass admission.Class
	lastShare *dispatch.Share
}

func (o *laneOwners) setView(view *fleet.View, self string) {
	if view != o.view || self != o.self {
		o.view = view
		o.self = self
		o.shares = nil
		o.lastShare = nil
	}
}

// shareOf returns the pod's part of the tasks with the given queue and handler.
func (o *laneOwners) shareOf(queue, handler string) *dispatch.Share {
	class := admission.Class{Queue: queue, Handler: handler}
	if o.lastShare != nil && class == o.lastClass {
		return o.lastShare
	}
	if o.shares[class] == nil {
		o.shares = lazymap.Set(o.shares, class, o.computeShare(queue, handler))
	}
	o.lastClass = class
	o.lastShare = o.shares[class]
	return o.lastShare
}

func (o *laneOwners) computeShare(queue, handler string) *dispatch.Share {
	share := &dispatch.Share{Self: o.self, Runs: o.pod.supports(queue, handler), Owns: make([]bool, o.pod.stripes)}
	share.Audience = o.view.Audience(queue, handler)
	ejected := o.view.Ejected(queue, handler)
	for peer := range o.view.Takers(queue, handler) {
		if peer.ID == o.self {
			continue
		}
		share.Takers = append(share.Takers, peer.ID)
		if !peer.Status.Backlog && !slices.Contains(ejected, peer.ID) {
			share.FreeWorkers += max(0, peer.Status.Free)
			share.HasCapacity = true
		}
	}
	share.Helps = map[string]topic.Set{o.self: lane.HelpedBy(o.self, 1+len(share.Takers))}
	for _, taker := range share.Takers {
		share.Helps[taker] = lane.HelpedBy(taker, 1+len(share.Takers))
	}

	pods := []assign.Assignee{assign.NewAssignee(o.self, assign.Version, assign.StickyPeriod{})}
	for _, peer := range o.view.Eligible {
		if peer.ID == o.self || !slices.Contains(peer.Status.Queues, queue) || !peer.Status.ListsHandler(handler) {
			continue
		}
		share.RunsElsewhere = true
		if o.pod.canOwnLanes(&peer.Status) && !slices.Contains(ejected, peer.ID) {
			pod := assign.NewAssignee(peer.ID, assign.Version, assign.StickyPeriod{})
			pod.Bypassed = o.view.Suspected(peer.ID) || slices.Contains(o.silent, peer.ID)
			pods = append(pods, pod)
		}
	}
	if share.Runs && !slices.Contains(ejected, o.self) {
		share.Stripes = assign.New(assign.Key{Queue: queue, IgnoreSticky: true}, o.pod.stripes, pods).PrimaryStripes(o.self)
	}
	for _, stripe := range share.Stripes {
		share.Owns[stripe] = true
	}
	return share
}

// sharedOwners is a laneOwners for the goroutines other than the event loop.
type sharedOwners struct {
	mu     sync.Mutex
	owners laneOwners
}

// sharedShareOf is like laneOwners.shareOf, but ignores silent pods. The pod must have a view.
func (pod *Pod) sharedShareOf(queue, handler string) *dispatch.Share {
	pod.clients.mu.Lock()
	defer pod.clients.mu.Unlock()
	pod.clients.owners.setView(pod.shared.view.Load(), pod.SessionID())
	return pod.clients.owners.shareOf(queue, handler)
}

// hasHandler reports whether the pod has a handler, and the features with which its name is qualified.
func (pod *Pod) hasHandler(name string) bool {
	handler, needs := jobdef.SplitHandler(name)
	return pod.handlers[handler] != nil && jobdef.CheckFeatures(needs) == nil
}

// reassignLanes adapts the lanes to a new view of the cluster.
func (pod *Pod) reassignLanes(now clock.Reading) {
	lanes, view := &pod.lanes, pod.fleet.view
	lanes.owners.silent = lanes.silent.update(view, pod.session.id, !lanes.waiting(), now.Store)
	lanes.owners.setView(view, pod.session.id)
	if roles := pod.rolesIn(view, lanes.owners.silent); !slices.Equal(roles, lanes.owners.roles) {
		lanes.owners.roles = roles
		lanes.Reassign()
		pod.updateWatchFilter()
		pod.shared.scan.hurry()
	}
}

// canOwnLanes reports whether a peer's version can read all lanes at the store's level.
func (pod *Pod) canOwnLanes(peer *fleet.Info) bool {
	return peer.Generation() >= fleet.Version5 || peer.Generation() == fleet.Version4 && !pod.client.Upgraded()
}

// rolesIn describes everything in a view that decides which lanes this pod owns and watches.
func (pod *Pod) rolesIn(view *fleet.View, silent []string) (roles []string) {
	for _, peer := range view.Eligible {
		role := peer.ID
		if !pod.canOwnLanes(&peer.Status) {
			role += " older"
		}
		if view.Suspected(peer.ID) || slices.Contains(silent, peer.ID) {
			role += " bypassed"
		}
		for _, failure := range view.Ejections(peer) {
			roles = append(roles, peer.ID+" ejected "+failure.Queue+" "+failure.Handler)
		}
		roles = append(roles, role)
	}
	slices.Sort(roles)
	return append(roles, pod.session.id, strconv.FormatBool(view.Large()))
}
