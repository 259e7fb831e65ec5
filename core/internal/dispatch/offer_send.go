package dispatch

import (
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/simswitch"
	"github.com/belfry-io/belfry/internal/base/lazymap"
)

// Many pods receive each offer, so a pod sends few unless the others take them. In each period, a
// class may send probeOffers, one for each free worker elsewhere, and two for each taken offer.
const (
	probeOffers       = 4
	minOfferPeriod    = 100 * time.Millisecond
	offerPeriodPerPod = 25 * time.Millisecond // keeps the probes of a busy fleet constant in total
	maxLaneOffers     = 256                   // open at a time

	// An open offer is repeated at doubling intervals, in case it or its claim was not noticed.
	firstOfferRepeat = 500 * time.Millisecond
	maxOfferRepeat   = 4 * time.Second

	// After steadyOffers were taken in a period, further offers wait a few round trips to share calls.
	steadyOffers    = 8
	batchRoundTrips = 2

	offerGrace = 300 * time.Millisecond // how long the owner leaves an offered task to the others
)

// A tier holds the properties of the lanes that take turns with each other.
type tier struct {
	queue    string
	priority int
}

func (l *laneState) tier() tier { return tier{l.id.Queue, l.id.Priority} }

// An offerClass holds the properties of a lane that decide whether other pods take its offers.
type offerClass struct {
	tier

	handler string
}

// An offerQueue lets the lanes of one class take turns at its budget.
type offerQueue struct {
	lanes   []*laneState
	budget  int
	taken   int // in this period
	renewAt time.Duration
	batchAt time.Duration // when to send the next batch of a steady stream
}

type offerQueues map[offerClass]*offerQueue

// laneOffers describes the offers of one lane.
type laneOffers struct {
	queued       bool
	takenAt      time.Duration // when another pod last took an offer
	waitingSince time.Duration // for a worker of this pod
}

// offerClass returns the class of the lane's first task, because the handlers of a serial lane can be
// on different pods.
func (l *laneState) offerClass() offerClass {
	if l.serial && len(l.tasks) > 0 {
		return offerClass{l.tier(), l.tasks[0].handler}
	}
	return offerClass{l.tier(), l.handler}
}

func (queues offerQueues) wait(now time.Duration) time.Duration {
	wait := time.Duration(math.MaxInt64)
	for _, q := range queues {
		switch {
		case len(q.lanes) == 0:
		case q.batchAt > now:
			wait = min(wait, q.batchAt-now)
		default:
			wait = min(wait, q.renewAt-now)
		}
	}
	return wait
}

// repeatOffers allows the open offers of a lane to be sent again at once, because a new pod has missed them.
func (l *laneState) repeatOffers() {
	for _, t := range slices.Concat(l.tasks, l.turns, l.aside) {
		t.repeatOffer()
	}
}

// noteTaken raises the budget for offers after another process has changed a task. If the task was on
// offer, another pod has probably claimed it.
func (d *Dispatcher) noteTaken(t *Task) {
	if t.offer == nil || t.offer.interval == 0 {
		return
	}
	t.lane.offering.takenAt = d.now.Mono
	if t.offer.topic != 0 {
		d.helpedAt = d.now.Mono
	}
	if q := d.offers[t.lane.offerClass()]; q != nil {
		q.budget += 2
		q.taken++
	}
}

// queueForOffers has the next Flush look for offers in a lane, if it may have any.
func (d *Dispatcher) queueForOffers(l *laneState) {
	if l.offering.queued || !d.mayOffer(l) {
		return
	}
	class := l.offerClass()
	if d.offers[class] == nil {
		d.offers = lazymap.Set(d.offers, class, &offerQueue{})
	}
	d.offers[class].lanes = append(d.offers[class].lanes, l)
	l.offering.queued = true
}

func (d *Dispatcher) sendOffers() {
	var offers []Offer
	for class, q := range d.offers {
		if q.batchAt > d.now.Mono {
			continue
		}
		if q.renewAt <= d.now.Mono {
			if len(q.lanes) == 0 {
				delete(d.offers, class)
				continue
			}
			share := d.host.Share(class.queue, class.handler)
			q.budget = probeOffers + min(share.FreeWorkers+q.taken, maxLaneOffers)
			q.taken = 0
			q.renewAt = d.now.Mono + max(minOfferPeriod, time.Duration(len(share.Takers))*offerPeriodPerPod)
		}
		earlier := len(offers)
		offers = d.spendBudget(q, offers)
		if len(offers) > earlier && q.taken >= steadyOffers {
			q.batchAt = d.now.Mono + batchRoundTrips*d.host.RoundTrip()
		}
	}
	if len(offers) > 0 && !simswitch.BreakOffers {
		d.host.Send(offers)
	}
}

// spendBudget appends one offer of each lane in turn. A lane that needs a read keeps its place.
func (d *Dispatcher) spendBudget(q *offerQueue, offers []Offer) []Offer {
	for reading := 0; reading < min(len(q.lanes), q.budget); {
		l := q.lanes[reading]
		found := d.searchOffer(l)
		t := found.next
		if t == nil && l.read != nil && d.mayAwaitRead(l) {
			reading++
			continue
		}
		q.lanes[reading] = q.lanes[0]
		q.lanes = q.lanes[1:]
		if t != nil {
			offers = append(offers, d.offer(t))
			q.budget--
			q.lanes = append(q.lanes, l)
			continue
		}
		l.offering.queued = false
		switch {
		case found.widening:
			d.repeats.Set(l, d.now.Mono+d.widenDelay())
		case found.open:
			d.repeats.Set(l, d.now.Mono+firstOfferRepeat)
		}
	}
	return offers
}

// offer records that a task is being offered, and returns the message.
func (d *Dispatcher) offer(t *Task) Offer {
	state, id := t.ensureOffer(), &t.lane.id
	if state.interval > 0 {
		d.lookUp(t.key)
	}
	if !t.shared {
		t.shared = true
		state.leftUntil = d.now.Mono + offerGrace
		state.topic = d.firstTopic(t)
		state.widenAt = d.now.Mono + d.widenDelay()
	}
	if state.topic == 0 || state.taker != "" || d.mustWiden(t) {
		state.topic = 0
		d.activity.LastOffer = d.now.Mono
	}
	state.interval = max(firstOfferRepeat, min(2*state.interval, maxOfferRepeat))
	state.urgent = d.isUrgent(t)
	state.repeatAt = d.now.Mono + state.interval
	return Offer{
		From:    d.host.Share(id.Queue, t.handler).Self,
		To:      state.taker,
		Urgent:  state.urgent,
		Key:     t.key,
		Label:   lane.Label{Queue: id.Queue, Priority: id.Priority, Group: id.Group, Job: id.Jobs, Handler: t.handler, Width: t.width, Ordered: t.ordered},
		Version: t.version,
		At:      t.at,
		Rev:     t.rev,
		Topic:   state.topic,
	}
}
