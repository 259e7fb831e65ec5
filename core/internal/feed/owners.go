package feed

import (
	"maps"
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
	"github.com/belfry-io/belfry/core/storetype"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// owners divides the lanes between the pods (R38). It is not safe for concurrent use.
type owners struct {
	config *Config
	view   *fleet.View
	self   string
	silent []string // the sessions whose shares the pod helps with; see silentPods
	shares map[admission.Class]*dispatch.Share

	// The dispatcher requests the same share several times for each task.
	lastClass admission.Class
	lastShare *dispatch.Share
}

func (o *owners) setView(view *fleet.View, self string) {
	if view != o.view || self != o.self {
		o.view = view
		o.self = self
		o.shares = nil
		o.lastShare = nil
	}
}

// shareOf returns the pod's part of the tasks with the given queue and handler.
func (o *owners) shareOf(queue, handler string) *dispatch.Share {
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

func (o *owners) computeShare(queue, handler string) *dispatch.Share {
	share := &dispatch.Share{Self: o.self, Runs: o.config.Filter.Supports(queue, handler), Owns: make([]bool, len(o.config.Stripes))}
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
	share.Helps = map[string]storetype.TopicSet{o.self: lane.HelpedBy(o.self, 1+len(share.Takers))}
	for _, taker := range share.Takers {
		share.Helps[taker] = lane.HelpedBy(taker, 1+len(share.Takers))
	}

	pods := []assign.Assignee{assign.NewAssignee(o.self, assign.StickyPeriod{})}
	for _, peer := range o.view.Eligible {
		if peer.ID == o.self || !slices.Contains(peer.Status.Queues, queue) || !peer.Status.ListsHandler(handler) {
			continue
		}
		share.RunsElsewhere = true
		if !slices.Contains(ejected, peer.ID) {
			pod := assign.NewAssignee(peer.ID, assign.StickyPeriod{})
			pod.Bypassed = o.view.Suspected(peer.ID) || slices.Contains(o.silent, peer.ID)
			pods = append(pods, pod)
		}
	}
	if share.Runs && !slices.Contains(ejected, o.self) {
		share.Stripes = assign.New(assign.Key{Queue: queue, IgnoreSticky: true}, len(o.config.Stripes), pods).PrimaryStripes(o.self)
	}
	for _, stripe := range share.Stripes {
		share.Owns[stripe] = true
	}
	return share
}

// roles describes everything that decides which lanes this pod owns and watches.
func (o *owners) roles() (roles []string) {
	for _, peer := range o.view.Eligible {
		role := peer.ID
		if o.view.Suspected(peer.ID) || slices.Contains(o.silent, peer.ID) {
			role += " bypassed"
		}
		for _, failure := range o.view.Ejections(peer) {
			roles = append(roles, peer.ID+" ejected "+failure.Queue+" "+failure.Handler)
		}
		roles = append(roles, role)
	}
	slices.Sort(roles)
	return append(roles, o.self, strconv.FormatBool(o.view.Large()))
}

// topics returns the topics of the tasks that the pod owns or helps with. Handlers that the same
// pods have are divided in the same way unless a pod is ejected, so it computes a share for only one of them.
func (o *owners) topics() (topics storetype.TopicSet) {
	view := o.view
	var ejected []string // handlers
	for _, peer := range view.Eligible {
		for _, failure := range view.Ejections(peer) {
			ejected = append(ejected, failure.Handler)
		}
	}

	kinds := view.Kinds()
	var done [][]*fleet.Info
	for handler := range o.config.Filter.Handlers {
		runners := slices.DeleteFunc(slices.Clone(kinds), func(kind *fleet.Info) bool { return !kind.ListsHandler(handler) })
		if !slices.Contains(ejected, handler) {
			if slices.ContainsFunc(done, func(other []*fleet.Info) bool { return slices.Equal(other, runners) }) {
				continue
			}
			done = append(done, runners)
		}
		for _, queue := range o.config.Finder.Queues {
			share := o.shareOf(queue, handler)
			topics |= lane.TopicsOf(share.Stripes, len(o.config.Stripes)) | share.Helps[share.Self]
		}
	}
	return topics
}

// sharedOwners serves the goroutines other than the event loop. It ignores silent pods.
type sharedOwners struct {
	mu     sync.Mutex
	owners owners
}

func (s *sharedOwners) shareOf(queue, handler string) *dispatch.Share {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.owners.shareOf(queue, handler)
}

// Owns reports whether the pod takes the tasks without a group that have a definition's queue and handler
// in a stripe. Any goroutine may call it.
func (f *Feed) Owns(spec *jobdef.Spec, stripe int) bool {
	return f.config.Finder.TakesTasks() && f.shared.shareOf(spec.QueueName(), spec.QualifiedHandler()).Owns[stripe]
}

func (f *Feed) setOwners(view *fleet.View, self string) {
	f.owners.setView(view, self)
	f.shared.mu.Lock()
	defer f.shared.mu.Unlock()
	f.shared.owners.setView(view, self)
}

// SetView adapts the lanes to a new view of the cluster.
func (f *Feed) SetView(view *fleet.View, self string) {
	f.owners.silent = f.silent.update(view, self, !f.Waiting(), f.now.Store)
	f.setOwners(view, self)
	if roles := f.owners.roles(); !slices.Equal(roles, f.roles) {
		f.roles = roles
		f.Reassign()
		f.config.Finder.SetTopics(f.owners.topics)
		f.config.Finder.ScanLanes()
	}
}

// A pod is silent if it needs help, but its offers do not arrive: it cannot read its lanes, or
// notifications are lost. An idle pod then serves that pod's share too (R52).

const (
	maxOfferDelay = clock.Second     // an offer that has not arrived by then is lost
	helpDuration  = 5 * clock.Second // how long the help continues after the pod was last idle
)

// silentPods finds the silent pods. All times are those of the store.
type silentPods struct {
	heardAt   map[string]clock.Micros // when an offer last arrived, by session
	helpUntil map[string]clock.Micros
}

func (s *silentPods) noteOffer(session string, now clock.Micros) {
	s.heardAt = lazymap.Set(s.heardAt, session, now)
}

// update returns the silent pods that this pod helps.
func (s *silentPods) update(view *fleet.View, self string, idle bool, now clock.Micros) []string {
	heardAt, helpUntil := map[string]clock.Micros{}, map[string]clock.Micros{}
	for _, peer := range view.Eligible {
		heard, known := s.heardAt[peer.ID]
		if !known { // this pod cannot have received earlier offers
			heard = now
		}
		heardAt[peer.ID] = heard

		silent := peer.Status.NeededHelp > heard+maxOfferDelay
		switch {
		case !silent || peer.ID == self:
		case idle:
			helpUntil[peer.ID] = now + helpDuration
		case s.helpUntil[peer.ID] > now:
			helpUntil[peer.ID] = s.helpUntil[peer.ID]
		}
	}
	s.heardAt = heardAt
	s.helpUntil = helpUntil
	return slices.Collect(maps.Keys(helpUntil))
}

// NeededHelp returns the value of fleet.Info.NeededHelp.
func (f *Feed) NeededHelp() clock.Micros {
	activity := f.Activity()
	latest := max(activity.LastOffer, activity.LastFailure)
	if latest == 0 || !f.Backlogged() && f.Count(dispatch.Aside) == 0 {
		return 0
	}
	return f.now.Store - clock.FromDuration(f.now.Mono-latest)
}
