package semaphore

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
)

// A permit allows one task of a queue with a rate to start. It is a pending slot that belongs to no
// particular task, in a record of the same form as a group's (R55).

// A Demand describes the permits for which a pod waits.
type Demand struct {
	Permits  int     `json:"n"`
	Priority int     `json:"p,omitempty"` // the highest among the pod's waiting lanes
	Lanes    float64 `json:"l"`           // with that priority; the pod gets this many permits in each round
	Round    float64 `json:"r,omitempty"` // up to which the pod has had its permits
}

// nextTurn returns the round in which the pod gets its next permit.
func (d *Demand) nextTurn() float64 { return d.Round + 1/d.Lanes }

// A Pace is a token bucket that spreads the permits over the rate's window. Without it, a backlog would
// use up each window at once, and a group that arrives later would wait for the next one.
type Pace struct {
	Tokens float64      `json:"n"`
	At     clock.Micros `json:"t"`
	Round  float64      `json:"r,omitempty"` // the latest in which a permit was granted
}

// paceBurst is the time for which tokens accumulate. It covers the interval between two writes.
const paceBurst = 500 * time.Millisecond

// tokensPerSecond stays slightly below a rate whose starts the log must merge. Merged starts leave the
// window late and all at once, so a full window would stop the queue for up to 1/32 of its length.
func tokensPerSecond(rate jobtype.Rate) float64 {
	speed := float64(rate.Starts) / rate.Per.Seconds()
	if rate.Starts > maxStartCounts {
		speed *= 1 - 2.0/maxStartCounts
	}
	return speed
}

func timeToEarn(tokens float64, rate jobtype.Rate) clock.Micros {
	return clock.Micros(math.Ceil(tokens / tokensPerSecond(rate) * float64(clock.Second)))
}

func maxTokens(rate jobtype.Rate) float64 { return 1 + tokensPerSecond(rate)*paceBurst.Seconds() }

// advance returns the bucket at now, with the tokens of returned permits.
func (p Pace) advance(rate jobtype.Rate, now clock.Micros, returned int) Pace {
	earned := max(0, now-p.At).Duration().Seconds() * tokensPerSecond(rate)
	p.Tokens = min(p.Tokens+earned+float64(returned), maxTokens(rate))
	p.At = now
	return p
}

// A PermitRequest is one pod's write to the record of a queue's rate.
type PermitRequest struct {
	Member   Member // Pending counts the permits that the pod has
	Override Override
	Pause    time.Duration // between two writes of the pod

	Alive     func(session string) step.Liveness
	Suspected func(session string) bool // no permits are kept for such a pod
}

// GrantPermits returns the new state, and the number of permits that the pod has received. The permits
// that are due to other pods stay in the bucket until those pods write.
func (group *State) GrantPermits(request *PermitRequest, now clock.Micros) (next State, granted int) {
	me, rate := request.Member, request.Override.Rate
	next, used := group.settle(&me, []Request{{Limits: request.Override.rateLimits()}}, now, request.Alive)
	next.StartLogs = StartLogs{Override: request.Override.countedStarts(next.Override, now)}
	if !rate.IsZero() {
		next.Pace = group.Pace.advance(rate, now, used.returned)
	}

	if me.Demand.Permits > 0 {
		me.Demand.Round = next.Pace.Round // a new demand joins the end of the round
		if old := group.Member(me.Pod).Demand; old.Permits > 0 && old.Priority == me.Demand.Priority {
			me.Demand.Round = old.Round
		}
		started, _ := next.Override.Within(rate, now)
		available := min(int(next.Pace.Tokens), rate.Starts-started-used.pending)
		granted = next.deal(available, &me, request)
	}

	me.Pending += granted
	if me.Demand.Permits == 0 {
		me.Demand = Demand{}
	}
	if me.Pending > 0 {
		me.Jobs = []string{""} // a migration waits for the pods that hold a slot
	}
	if me.Pending+me.Demand.Permits > 0 {
		next.Pods = append(next.Pods, me)
	}
	return next, granted
}

// deal divides permits among the waiting pods by weighted fair queueing, and takes those of the writing pod.
func (group *State) deal(available int, me *Member, request *PermitRequest) (granted int) {
	waiting, lanes := []*Member{me}, me.Demand.Lanes
	for _, m := range group.Pods {
		if m.Demand.Permits > 0 && !request.Suspected(m.Session) {
			waiting = append(waiting, &m)
			lanes += m.Demand.Lanes
		}
	}

	// The pod may get ahead by its share of one pause, so that few permits wait for pods that are pausing.
	rate := request.Override.Rate
	lead := tokensPerSecond(rate) * request.Pause.Seconds() / lanes
	for _, m := range waiting {
		mostSaved := lead + maxTokens(rate)/m.Demand.Lanes
		m.Demand.Round = max(m.Demand.Round, group.Pace.Round-mostSaved)
		if m != me {
			m.Demand.Round += lead
		}
	}

	for ; available > 0 && me.Demand.Permits > 0; available-- {
		first := slices.MinFunc(waiting, compareTurns)
		first.Demand.Round = first.Demand.nextTurn()
		first.Demand.Permits--
		waiting = slices.DeleteFunc(waiting, func(m *Member) bool { return m.Demand.Permits == 0 })
		if first == me {
			granted++
			group.Pace.Tokens--
			group.Pace.Round = max(group.Pace.Round, me.Demand.Round)
		}
	}
	return granted
}

func compareTurns(a, b *Member) int {
	return cmp.Or(b.Demand.Priority-a.Demand.Priority, cmp.Compare(a.Demand.nextTurn(), b.Demand.nextTurn()), cmp.Compare(a.Pod, b.Pod))
}

// NextPermitAt returns when a pod should repeat a request that was not granted in full.
func (group *State) NextPermitAt(queue Override, now clock.Micros) clock.Micros {
	nextToken := group.Pace.At + timeToEarn(max(0, 1-group.Pace.Tokens), queue.Rate)
	return max(nextToken, group.windowFullUntil(queue, now))
}

// NextStart returns when a backlog should have the start that follows the latest logged one. Unlike
// NextPermitAt, the time stays in the past while pods hold permits that they cannot use.
func (group *State) NextStart(queue Override, now clock.Micros) clock.Micros {
	latest := queue.RateSince
	for _, e := range group.Override.Entries {
		latest = max(latest, e.At)
	}
	return max(latest+timeToEarn(1, queue.Rate), group.windowFullUntil(queue, now))
}

func (group *State) windowFullUntil(queue Override, now clock.Micros) clock.Micros {
	logs := StartLogs{Override: queue.countedStarts(group.Override, now)}
	return logs.FullUntil(queue.rateLimits(), now)
}

// countedStarts omits the starts from before a queue's rate was set. The Pace prevents a burst, and a lower
// rate would otherwise stop all groups for a whole window.
func (o Override) countedStarts(log StartLog, now clock.Micros) StartLog {
	if o.RateSince <= now { // otherwise, the time is from a clock that was ahead
		log.Entries = slices.DeleteFunc(slices.Clone(log.Entries), func(e StartCount) bool { return e.At < o.RateSince })
	}
	return log
}

func (o Override) rateLimits() Limits { return Limits{Rate: o.Rate, RateOverridden: true} }

// WaitsForPermits reports whether a pod that the function selects has tasks that the rate holds back.
func (group *State) WaitsForPermits(selected func(session string) bool) bool {
	return slices.ContainsFunc(group.Pods, func(m Member) bool { return m.Demand.Permits > 0 && selected(m.Session) })
}
