package lane

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
)

// An ID identifies a lane (R28).
type ID struct {
	Queue    string
	Priority int
	Group    string
	Handler  string // empty if there is a group, because a group's order spans its handlers
	Jobs     bool   // the lane holds parked jobs instead of tasks
}

// A Label holds what a pod must know about a waiting record before it loads the definition.
type Label struct {
	Queue    string
	Priority int
	Group    string
	Handler  string // see jobdef.Spec.QualifiedHandler
	Width    int    // how many runs the group's limits let start at once; 0 without a group
	Job      bool
	Ordered  bool
	Deadline clock.Micros // 0 if there is none
}

// Serial reports whether the group's limits let only one run start at a time.
func (l *Label) Serial() bool { return l.Width == 1 }

// LabelOf returns the label of a job or task.
func LabelOf(spec *jobdef.Spec) Label {
	return Label{
		Queue:    spec.QueueName(),
		Priority: spec.Priority,
		Group:    spec.Group,
		Handler:  spec.QualifiedHandler(),
		Width:    spec.GroupWidth(),
		Job:      !spec.WaitsInLane(),
		Ordered:  spec.Ordered,
		Deadline: spec.DeadlineAt(),
	}
}

// Lane returns the lane in which a record with this label waits.
func (l *Label) Lane() ID {
	id := ID{Queue: l.Queue, Priority: l.Priority, Group: l.Group, Jobs: l.Job}
	if l.Group == "" {
		id.Handler = l.Handler
	}
	return id
}

// SlotOrder returns the time that orders the slot request of a run with the given due time: jobs
// go first, and then tasks by priority. A group's record compares only times, so each
// level counts as 100 days.
func (l *Label) SlotOrder(due clock.Micros) clock.Micros {
	if l.Job {
		return due
	}
	return due + clock.Micros(jobdef.MaxPriority+1-l.Priority)*slotLevel
}

const slotLevel = 100 * clock.Day

// SameSlotPriority reports whether two results of [Label.SlotOrder] belong to the same priority.
func SameSlotPriority(a, b clock.Micros) bool { return max(a-b, b-a) < slotLevel/2 }

// HandlerOf returns the handler that the key of a task's record names.
func HandlerOf(key string) string {
	handler, _, _ := strings.Cut(strings.TrimPrefix(key, keyspace.JobPrefix), keyspace.TaskMark)
	return handler
}

// Values of the kind field of a stored label.
const (
	kindJob     = "j"
	kindOrdered = "o"
)

// Encode returns the stored form of the label of the given job, which is
// "queue,priority,group,width,kind,handler,deadline". No name can contain a comma. Default values
// and trailing commas are omitted, so most tasks have an empty label.
func (l *Label) Encode(job string) string {
	var queue, kind, handler string
	if l.Queue != jobdef.DefaultQueue {
		queue = l.Queue
	}
	switch {
	case l.Job:
		kind = kindJob
	case l.Ordered:
		kind = kindOrdered
	}
	if implied, _, _ := strings.Cut(job, keyspace.TaskMark); l.Handler != implied {
		handler = l.Handler
	}
	fields := []string{queue, numberText(l.Priority), l.Group, numberText(l.Width), kind, handler, numberText(l.Deadline)}
	return strings.TrimRight(strings.Join(fields, ","), ",")
}

func numberText[N ~int | ~int64](n N) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(int64(n), 10)
}

// DecodeLabel decodes the label of the record with the given key. It accepts any text, because a
// pod checks the label against the definition before it claims a run.
func DecodeLabel(key, text string) Label {
	next := func() (field string) {
		field, text, _ = strings.Cut(text, ",")
		return field
	}
	var label Label
	label.Queue = cmp.Or(next(), jobdef.DefaultQueue)
	label.Priority, _ = strconv.Atoi(cmp.Or(next(), "0"))
	label.Priority = max(-jobdef.MaxPriority, min(label.Priority, jobdef.MaxPriority))
	label.Group = next()
	label.Width, _ = strconv.Atoi(cmp.Or(next(), "0"))
	kind := next()
	label.Job = kind == kindJob
	label.Ordered = kind == kindOrdered
	label.Handler = cmp.Or(next(), HandlerOf(key))
	deadline, _ := strconv.ParseInt(cmp.Or(next(), "0"), 10, 64)
	label.Deadline = clock.Micros(deadline)
	return label
}
