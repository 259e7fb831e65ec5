package records

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/admintype"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/storetype"
)

// An Override is one setting of an operator (R54). It has either a Group or a Queue, and exactly one of
// Limit, Rate and Hold.
type Override admintype.Override

// ended reports whether the override has an end time and has reached it.
func (o *Override) ended(now clock.Micros) bool {
	return !o.Until.IsZero() && clock.FromTime(o.Until) <= now
}

// successor returns the override that follows this one if it has ended by now. It may have no setting.
func (o *Override) successor(now clock.Micros) Override {
	next := Override{Group: o.Group, Queue: o.Queue, Limit: o.ThenLimit, Rate: o.ThenRate, Since: now.Time()}
	if o.ended(now) {
		next.Since = o.Until
	}
	return next
}

func (o *Override) isEmpty() bool { return o.Limit == 0 && o.Rate.IsZero() && !o.Hold }

// Setting describes what is overridden, as in "limit 5".
func (o *Override) Setting() string {
	switch {
	case o.Hold:
		return "hold"
	case o.Limit > 0:
		return fmt.Sprint("limit ", o.Limit)
	}
	return "rate " + o.Rate.String()
}

// String describes the setting and its subject, as in "limit 5 of the group acme".
func (o *Override) String() string {
	if o.Group == "" {
		return o.Setting() + " of the queue " + o.Queue
	}
	return o.Setting() + " of the group " + o.Group
}

// kind is equal for the overrides that replace each other.
func (o *Override) kind() string {
	kind, _, _ := strings.Cut(o.Setting(), " ")
	return kind
}

func compareSubjects(a, b Override) int {
	return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Queue, b.Queue))
}

// Overrides is the value of the record keyspace.OverridesKey. It is sorted by group and queue.
type Overrides []Override

// Put adds overrides. A limit or rate has two layers: a value with an end suspends the value without, and
// each replaces only its own layer. Of two holds, the longer one stays. Repeating a value keeps its Since.
func (list *Overrides) Put(overrides ...Override) {
	for _, o := range overrides {
		list.put(o)
	}
}

func (list *Overrides) put(o Override) {
	i, found := list.find(&o)
	if !found {
		*list = slices.Insert(*list, i, o)
		return
	}
	old := &(*list)[i]
	switch temporary, wasTemporary := !o.Until.IsZero(), !old.Until.IsZero(); {
	case o.Hold:
		if Shortens(o.Until, old.Until) {
			return
		}
	case temporary && wasTemporary:
		o.ThenLimit = cmp.Or(o.ThenLimit, old.ThenLimit)
		o.ThenRate = cmp.Or(o.ThenRate, old.ThenRate)
	case temporary:
		o.ThenLimit = cmp.Or(o.ThenLimit, old.Limit)
		o.ThenRate = cmp.Or(o.ThenRate, old.Rate)
	case wasTemporary:
		old.ThenLimit = o.Limit
		old.ThenRate = o.Rate
		return
	}
	if old.Setting() == o.Setting() {
		o.Since = old.Since
	}
	*old = o
}

// find returns the position for the setting of o, and whether its subject already has that setting.
func (list Overrides) find(o *Override) (i int, found bool) {
	return slices.BinarySearchFunc(list, *o, func(a, b Override) int {
		return cmp.Or(compareSubjects(a, b), strings.Compare(a.kind(), b.kind()))
	})
}

// HoldOf returns the hold on a group, if it has one.
func (list Overrides) HoldOf(group string) (Override, bool) {
	if i, found := list.find(&Override{Group: group, Hold: true}); found {
		return list[i], true
	}
	return Override{}, false
}

// End ends the selected overrides and returns them. The values that they have suspended apply again.
func (list *Overrides) End(selected func(*Override) bool, now clock.Micros) (ended []Override) {
	for i := range *list {
		if o := &(*list)[i]; selected(o) {
			ended = append(ended, *o)
			*o = o.successor(now)
		}
	}
	*list = slices.DeleteFunc(*list, func(o Override) bool { return o.isEmpty() })
	return ended
}

// DropEnded ends the overrides that have expired.
func (list *Overrides) DropEnded(now clock.Micros) {
	list.End(func(o *Override) bool { return o.ended(now) }, now)
}

// maxOverridesSize leaves room for a migration's seal.
const maxOverridesSize = storetype.MaxState - 1<<10

// CheckSize returns an error if the list does not fit into its record.
func (list Overrides) CheckSize() error {
	if len(EncodeShared(list)) <= maxOverridesSize {
		return nil
	}
	return &storetype.FieldError{
		Field:   "overrides",
		Problem: fmt.Sprintf("%d overrides with their reasons exceed %d bytes", len(list), maxOverridesSize),
		Remedy:  "clear some of them, and put lasting limits into the tasks",
	}
}

// NextEnd returns when the next override expires, or never.
func (list Overrides) NextEnd(now clock.Micros) clock.Micros {
	next := clock.Never
	for i := range list {
		if end := clock.FromTime(list[i].Until); end > now {
			next = min(next, end)
		}
	}
	return next
}

// OfGroup returns the settings that are in effect for a group.
func (list Overrides) OfGroup(name string, now clock.Micros) semaphore.Override {
	return list.of(Override{Group: name}, now)
}

// OfQueue returns the rate that is in effect for a queue. It omits a suspended rate, because a pod
// gives up its permits whenever the result changes.
func (list Overrides) OfQueue(name string, now clock.Micros) semaphore.Override {
	all := list.of(Override{Queue: name}, now)
	return semaphore.Override{Rate: all.Rate, RateSince: all.RateSince}
}

func (list Overrides) of(subject Override, now clock.Micros) (all semaphore.Override) {
	first, _ := slices.BinarySearchFunc(list, subject, compareSubjects)
	for i := first; i < len(list) && compareSubjects(list[i], subject) == 0; i++ {
		o := list[i]
		if o.ended(now) {
			o = o.successor(now)
		}
		switch {
		case o.Hold:
			all.Hold = true
		case o.Limit > 0:
			all.Limit = o.Limit
		case !o.Rate.IsZero():
			all.Rate = o.Rate
			all.ThenWindow = o.ThenRate.Per
			all.RateSince = clock.FromTime(o.Since)
		}
	}
	return all
}
