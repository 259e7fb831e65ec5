package records

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/semaphore"
	"github.com/belfry-io/belfry/core/storetype"
)

// An Override is one setting of an operator (R54). It has either a Group or a Queue, and exactly one of
// Limit, Rate and Hold.
type Override struct {
	Group string `json:"group,omitempty"`
	Queue string `json:"queue,omitempty"`

	Limit int         `json:"limit,omitempty"`
	Rate  jobdef.Rate `json:"rate,omitzero"`
	Hold  bool        `json:"hold,omitempty"`

	Until  time.Time `json:"until,omitzero"`
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	By     string    `json:"by,omitempty"`

	// The value without an end that applies again after this one, if any.
	ThenLimit int         `json:"then_limit,omitempty"`
	ThenRate  jobdef.Rate `json:"then_rate,omitzero"`
}

// ended reports whether the override has an end time and has reached it.
func (o *Override) ended(now clock.Micros) bool {
	return !o.Until.IsZero() && clock.FromTime(o.Until) <= now
}

// successor returns the override that follows this one. It may have no setting.
func (o *Override) successor() Override {
	return Override{Group: o.Group, Queue: o.Queue, Limit: o.ThenLimit, Rate: o.ThenRate, Since: o.Since}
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

// Overrides is the value of the record keyspace.OverridesKey. It is sorted by group and queue. The record
// is separate from that of the holds, which version 0.4.0 rewrites without its unknown fields.
type Overrides []Override

// Put adds overrides. Each replaces the same setting of its subject, but a limit or rate with an end only
// suspends one without. Repeating a value changes neither its Since nor such a suspension.
func (list *Overrides) Put(overrides ...Override) {
	for _, o := range overrides {
		list.put(o)
	}
}

func (list *Overrides) put(o Override) {
	i, found := slices.BinarySearchFunc(*list, o, func(a, b Override) int {
		return cmp.Or(compareSubjects(a, b), strings.Compare(a.kind(), b.kind()))
	})
	if !found {
		*list = slices.Insert(*list, i, o)
		return
	}
	old := &(*list)[i]
	lasting, suspended := *old, !old.Until.IsZero()
	if suspended {
		lasting = old.successor()
	}
	switch {
	case !o.Until.IsZero():
		o.ThenLimit = cmp.Or(o.ThenLimit, lasting.Limit)
		o.ThenRate = cmp.Or(o.ThenRate, lasting.Rate)
	case suspended && lasting.Setting() == o.Setting():
		return
	}
	if old.Setting() == o.Setting() {
		o.Since = old.Since
	}
	*old = o
}

// End ends the selected overrides and returns them. The values that they have suspended apply again.
func (list *Overrides) End(selected func(*Override) bool) (ended []Override) {
	for i := range *list {
		if o := &(*list)[i]; selected(o) {
			ended = append(ended, *o)
			*o = o.successor()
		}
	}
	*list = slices.DeleteFunc(*list, func(o Override) bool { return o.isEmpty() })
	return ended
}

// DropEnded ends the overrides that have expired.
func (list *Overrides) DropEnded(now clock.Micros) {
	list.End(func(o *Override) bool { return o.ended(now) })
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

// OfQueue returns the settings that are in effect for a queue.
func (list Overrides) OfQueue(name string, now clock.Micros) semaphore.Override {
	return list.of(Override{Queue: name}, now)
}

func (list Overrides) of(subject Override, now clock.Micros) (all semaphore.Override) {
	first, _ := slices.BinarySearchFunc(list, subject, compareSubjects)
	for i := first; i < len(list) && compareSubjects(list[i], subject) == 0; i++ {
		o := list[i]
		if o.ended(now) {
			o = o.successor()
		}
		switch {
		case o.Hold:
			all.Hold = true
		case o.Limit > 0:
			all.Limit = o.Limit
		case !o.Rate.IsZero():
			all.Rate = o.Rate
			all.RateSince = clock.FromTime(o.Since)
		}
	}
	return all
}
