//go:build belfrysim

package sim

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// A modelOverride is one setting, with the bounds of its stored lifetime. Each time is zero until the
// call that defines it has been made or has returned.
type modelOverride struct {
	core.Override

	stored time.Time
	mayEnd time.Time
	ended  time.Time

	after *modelOverride // the temporary value that suspends this one
}

// suspended reports whether the temporary value in front of o is certainly still stored.
func (o *modelOverride) suspended() bool { return o.after != nil && !hasPassed(o.after.mayEnd) }

// storedAt returns from when the store certainly puts o into effect, or the zero time if that is not known yet.
func (o *modelOverride) storedAt() time.Time {
	if o.after != nil {
		return o.after.ended
	}
	return o.stored
}

func (o *modelOverride) filter() core.OverrideFilter {
	return core.OverrideFilter{Group: o.Group, Queue: o.Queue, Limit: o.Limit > 0, Rate: !o.Rate.IsZero(), Hold: o.Hold}
}

func (d *dispatchSim) overrideOperations(r *rand.Rand) []randomOperation {
	ofGroup := func(o core.Override) {
		if len(d.open) > 0 {
			o.Group = oneOf(r, d.open...).Group
		}
		if o.Group != "" {
			d.setOverride(r, o)
		}
	}
	return []randomOperation{
		{"group-overrides", 4, func() { ofGroup(core.Override{Limit: oneOf(r, 1, 1, 2, 5, 20)}) }},
		{"group-overrides", 2, func() {
			ofGroup(core.Override{Rate: core.Rate{Starts: oneOf(r, 1, 3, 20), Per: oneOf(r, time.Second, time.Second, 2*time.Second)}})
		}},
		{"group-holds", 3, func() { ofGroup(core.Override{Hold: true}) }},
		{"queue-rates", 1, func() {
			rate := core.Rate{Starts: oneOf(r, 2, 10, 40, 1000), Per: oneOf(r, time.Second, 2*time.Second)}
			d.setOverride(r, core.Override{Queue: oneOf(r, core.DefaultQueue, core.DefaultQueue, secondQueue), Rate: rate})
			d.sleep(between(r, 0, 6*time.Second))
		}},
		{"", 3, func() {
			if len(d.overrides) > 0 {
				d.clearOverride(oneOf(r, d.overrides...))
			}
		}},
	}
}

// layersOf returns the temporary and the lasting value of a setting; either can be nil. It first waits for
// a temporary value that could expire during the next call, so that the call's effect is certain.
func (d *dispatchSim) layersOf(filter core.OverrideFilter) (temporary, lasting *modelOverride) {
	for _, o := range d.overrides {
		switch {
		case o.filter() != filter || hasPassed(o.ended):
		case o.Until.IsZero():
			lasting = o
		case time.Until(o.mayEnd) > longestStall+time.Second:
			temporary = o
		default:
			d.unlocked(func() { <-time.After(time.Until(o.ended)) })
		}
	}
	return temporary, lasting
}

func (d *dispatchSim) setOverride(r *rand.Rand, setting core.Override) {
	o := &modelOverride{Override: setting}
	temporary, lasting := d.layersOf(o.filter())
	mayShortenHold := o.Hold && cmp.Or(temporary, lasting) != nil
	if r.IntN(2) == 0 && !mayShortenHold {
		o.Until = time.Now().Add(longestStall + between(r, time.Second, 10*time.Second))
		o.mayEnd = o.Until.Add(-d.clockError())
		o.ended = o.Until.Add(d.clockError())
	}
	set := func() {
		d.overrides = append(d.overrides, o)
		text := fmt.Sprintf("override of %s: limit %d, rate %v, hold %t, until %s", o.Group+o.Queue, o.Limit, o.Rate, o.Hold, d.stamp(explain.Later(o.Until, d.start)))
		d.call(d.lanes[o.Group], text, func(ctx context.Context) error {
			_, err := d.operator.SetOverride(ctx, o.Override)
			return err
		})
		o.stored = time.Now()
	}

	if temporary != nil { // the suspended value has never been in effect
		d.overrides = slices.DeleteFunc(d.overrides, func(old *modelOverride) bool { return old == lasting })
	}
	if temporary != nil && o.Until.IsZero() && !o.Hold {
		o.after = temporary
		set()
		return
	}
	d.endOverrides(o.filter(), set)
	if lasting != nil && !o.Until.IsZero() {
		d.overrides = append(d.overrides, &modelOverride{Override: lasting.Override, after: o})
	}
}

func (d *dispatchSim) clearOverride(o *modelOverride) {
	if cmp.Or(d.layersOf(o.filter())) == nil {
		return
	}
	d.endOverrides(o.filter(), func() {
		d.call(d.lanes[o.Group], fmt.Sprintf("override %+v is cleared", o.filter()), func(ctx context.Context) error {
			return d.operator.ClearOverride(ctx, o.filter())
		}, core.ErrNotFound)
	})
}

// endOverrides makes a call that replaces or removes the value of a setting that is in effect.
func (d *dispatchSim) endOverrides(filter core.OverrideFilter, call func()) {
	earlier := slices.DeleteFunc(slices.Clone(d.overrides), func(o *modelOverride) bool { return o.filter() != filter || o.suspended() })
	for _, o := range earlier {
		if !hasPassed(o.mayEnd) {
			o.mayEnd = time.Now()
		}
	}
	call()
	for _, o := range earlier {
		if !hasPassed(o.ended) {
			o.ended = time.Now()
		}
	}
}

func hasPassed(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }

// overrideLag returns how long the pods may take to obey a change.
func (m *dispatchModel) overrideLag() time.Duration {
	lag := m.inFlight() + m.replicaLag
	if m.mayNeedPoll() {
		lag += silentLossBound
	}
	return lag
}

// overridesOf yields the overrides of a group or a queue that some pod may obey, and whether all must.
func (m *dispatchModel) overridesOf(subject string) iter.Seq2[*modelOverride, bool] {
	return func(yield func(*modelOverride, bool) bool) {
		for _, o := range m.overrides {
			if o.Group != subject && o.Queue != subject || subject == "" || o.suspended() {
				continue
			}
			over := !o.ended.IsZero() && time.Since(o.ended) > m.overrideLag()
			certain := m.obeyedFor(o) > 0 && !hasPassed(o.mayEnd)
			if !over && !yield(o, certain) {
				return
			}
		}
	}
}

func (m *dispatchModel) obeyedFor(o *modelOverride) time.Duration {
	stored := o.storedAt()
	if !hasPassed(stored) {
		return 0
	}
	lag := m.overrideLag()
	if m.stalledUntil.After(stored) {
		lag += longestStall
	}
	return time.Since(stored) - lag
}

// groupLimits holds all values that the pods may be using for a group.
type groupLimits struct {
	limits     []int
	rates      []core.Rate
	overridden bool // some of the rates are not the tasks' own
	mayBeHeld  bool
}

func (m *dispatchModel) limitsOf(l *modelLane) (all groupLimits) {
	ownLimit, ownRate := true, !l.template.GroupRate.IsZero()
	for o, certain := range m.overridesOf(l.template.Group) {
		switch {
		case o.Hold:
			all.mayBeHeld = true
		case !o.Rate.IsZero():
			all.rates = append(all.rates, o.Rate)
			all.overridden = true
			ownRate = ownRate && !certain
		case !l.template.Ordered:
			all.limits = append(all.limits, o.Limit)
			ownLimit = ownLimit && !certain
		}
	}
	if ownLimit {
		all.limits = append(all.limits, l.template.GroupLimit)
	}
	if ownRate {
		all.rates = append(all.rates, l.template.GroupRate)
	}
	return all
}

// checkOverrides checks the holds and the rates of a group or a queue, after a start has been counted.
func (m *dispatchModel) checkOverrides(t *modelTask, subject string, starts startTimes) {
	for o, certain := range m.overridesOf(subject) {
		switch {
		case !certain:
		case o.Hold:
			m.violate("hold", t, "started while its group was held")
		case !o.Rate.IsZero() && starts.within(min(o.Rate.Per-m.clockError(), m.obeyedFor(o))) > o.Rate.Starts:
			m.violate("limits", t, "exceeded the rate of %v that is set for %s", o.Rate, subject)
		}
	}
}

// reportDelay is how long a pod may take to report the start of a task under a queue's rate.
const reportDelay = 200 * time.Millisecond

// mayLackPermit reports whether the rate of a queue may forbid another start.
func (m *dispatchModel) mayLackPermit(queue string) bool {
	starts := m.queueStarts[queue]
	for o := range m.overridesOf(queue) {
		interval := o.Rate.Per / time.Duration(o.Rate.Starts)
		if starts.within(interval+m.turnover()) > 0 || starts.within(o.Rate.Per+reportDelay+m.turnover()) >= o.Rate.Starts {
			return true
		}
	}
	return false
}

func (m *dispatchModel) mayHaveRate(queue string) bool {
	for range m.overridesOf(queue) {
		return true
	}
	return false
}

// mayKeepPermits reports whether the other pods may keep all remaining permits for their next free workers.
func (m *dispatchModel) mayKeepPermits(queue string) bool {
	for o := range m.overridesOf(queue) {
		if m.queueStarts[queue].within(o.Rate.Per+keptSlotTime)+len(m.pods) > o.Rate.Starts {
			return len(m.pods) > 1
		}
	}
	return false
}

// mayKeepWorkersForRate reports whether a queue has its half of the workers that jobs leave, and the other
// queue has a rate.
func (m *dispatchModel) mayKeepWorkersForRate(p *modelPod, queue string, now time.Time) bool {
	other := secondQueue
	if queue == secondQueue {
		other = core.DefaultQueue
	}
	workers := p.workers - max(p.reserved, p.all.used(now)-p.tasks.used(now))
	return m.mayHaveRate(other) && 2*p.byQueue[queue].used(now) >= workers
}
