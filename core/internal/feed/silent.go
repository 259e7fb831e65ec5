package feed

import (
	"maps"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/dispatch"
	"github.com/belfry-io/belfry/core/internal/fleet"
	"github.com/belfry-io/belfry/core/internal/lazymap"
)

// A pod is silent if it needs help, but its offers do not arrive: it has an older version or cannot
// read its lanes, or notifications are lost. An idle pod then serves that pod's share too (R52).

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

		status := &peer.Status
		silent := status.NeededHelp > heard+maxOfferDelay || status.Generation() < fleet.Version5 && status.Busy()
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
