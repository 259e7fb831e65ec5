package dispatch

import (
	"math/bits"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

const (
	maxGuests     = 4 * maxLaneOffers // in one lane
	maxClockError = clock.Second      // a guest that is not due within this time is dropped
)

// An offerState describes the offers of one task.
type offerState struct {
	urgent bool          // see Offer.Urgent
	topic  int           // see Task.OfferTopic
	takeAt time.Duration // when this pod may take the guest
	order  time.Duration // sorts the guests of a lane

	leftUntil  time.Duration // until when the owner prefers the later tasks of the lane
	taker      string        // see Offer.To
	keepsPlace bool          // see Dispatcher.PassOn
	interval   time.Duration // between two offers; 0 before the first
	repeatAt   time.Duration
	widenAt    time.Duration
}

// ensureOffer returns the state of the task's offers. It is allocated on first use, because most tasks
// never need it.
func (t *Task) ensureOffer() *offerState {
	if t.offer == nil {
		t.offer = &offerState{}
	}
	return t.offer
}

// repeatOffer allows the next offer at once.
func (t *Task) repeatOffer() {
	if t.offer != nil {
		t.offer.interval = 0
		t.offer.repeatAt = 0
	}
}

// leftToOthers reports whether the owner still prefers the later tasks of the lane at the given time.
func (t *Task) leftToOthers(at time.Duration) bool { return t.offer != nil && t.offer.leftUntil > at }

// HandleOffer processes an offer of any pod.
func (d *Dispatcher) HandleOffer(offer *Offer) {
	if !slices.Contains(d.queues, offer.Label.Queue) {
		return
	}
	share := d.host.Share(offer.Label.Queue, offer.Label.Handler)
	if !share.Runs || offer.From == share.Self {
		return
	}
	if t := d.tasks[offer.Key]; t != nil {
		if t.OfferTopic() != offer.Topic {
			t.offer.topic = 0
		}
		t.shared = true
		outdated := t.Guest() && t.stage < Claiming && t.version < offer.Version
		if !outdated {
			t.ensureOffer().urgent = offer.Urgent
			d.update(t.lane)
			return
		}
		d.move(t, Gone)
	}
	if !share.Helps[share.Self].Wants(offer.Topic) { // not every store filters by topic
		return
	}

	o := &Observation{Label: offer.Label, Key: offer.Key, At: offer.At, Rev: offer.Rev, Version: offer.Version}
	l := d.openLane(o)
	if l == nil || len(l.guests) >= maxGuests {
		return
	}
	if i := slices.IndexFunc(l.aside, func(t *Task) bool { return t.Guest() && t.gates() }); i >= 0 { // the owner has moved on
		d.setStage(l.aside[i], Gone)
	}
	t := d.newTask(l, o)
	t.shared = true
	t.guest = true
	delay := d.takeDelay(offer, share)
	t.offer = &offerState{urgent: offer.Urgent, topic: offer.Topic, takeAt: d.now.Mono + delay, order: d.now.Mono + delay}
	if delay > 0 { // among many offers, a pod must not reach another pod's tasks at the same time as that pod
		t.offer.order += d.host.RoundTrip() * time.Duration(keyspace.Score(offer.Key, share.Self)%uint64(len(l.guests)/2+1))
	}
	d.move(t, Waiting)
}

// takeDelay returns how long the pod leaves an offer to the pods that rank before it. The number of
// pods that may try doubles with each claim latency, so few compete and none waits long.
func (d *Dispatcher) takeDelay(offer *Offer, share *Share) time.Duration {
	if offer.To == share.Self {
		return 0
	}
	own, rank := keyspace.Score(offer.Key, share.Self), uint(0)
	for _, other := range share.takersOf(offer.Topic) {
		if other == offer.To || other != offer.From && keyspace.Score(offer.Key, other) < own {
			rank++
		}
	}

	roundTrips := 2 // to load and to claim
	if offer.Label.Group != "" {
		roundTrips += 2 // to get a slot
	}
	return time.Duration(bits.Len(rank)) * (time.Millisecond + time.Duration(roundTrips)*d.host.RoundTrip())
}

// nextGuest returns the guest that the pod should take first, or nil. Urgent offers go before the others.
func (l *laneState) nextGuest() *Task {
	if len(l.guests) == 0 {
		return nil
	}
	return l.guests[max(0, slices.IndexFunc(l.guests, func(t *Task) bool { return t.offer.urgent }))]
}

// ownGuest makes a guest one of the pod's own tasks, if the pod has become its owner.
func (d *Dispatcher) ownGuest(t *Task, o *Observation) {
	if !t.Guest() {
		return
	}
	switch l := d.ownLane(o); {
	case l == nil:
	case l != t.lane: // the audience has changed since the offer, and the old lane offers nothing
		d.setStage(t, Gone)
		d.add(o)
		d.update(l)
	case d.belongs(l, o):
		d.unlist(t)
		t.guest = false
		d.list(t)
	}
}
