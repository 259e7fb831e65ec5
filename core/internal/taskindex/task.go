package taskindex

import (
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A Task describes a task without its definition.
type Task struct {
	lane.Label // Queue is empty if the record does not show it; only lanes have the fields of a group

	Key     string
	State   State
	ReadyAt clock.Micros
	Rev     uint64 // orders the tasks that are due in one millisecond

	place clock.Micros // the time for which its position stands, or stood before it failed; otherwise 0
}

// Describe returns the task in a record. The State is 0 if the record holds no task or a deleted one,
// or cannot be read. The Key is always set.
func Describe(rec *storetype.Record, now clock.Micros) Task {
	if !strings.Contains(rec.Key, keyspace.TaskMark) {
		return Task{Key: rec.Key}
	}
	state, err := step.DecodeState(rec.State)
	if err != nil {
		return Task{Key: rec.Key}
	}

	task := Task{Key: rec.Key, ReadyAt: state.ReadyAt(), Rev: state.Rank()}
	switch {
	case step.InLane(rec):
		task.Label = lane.DecodeLabel(rec.Key, state.Lane)
		task.place = lane.TimeAt(clock.FromTime(rec.Due), now)
	case rec.Queue == keyspace.FailedQueue && state.Lane != "":
		task.Label = lane.DecodeLabel(rec.Key, state.Lane)
	case strings.HasPrefix(rec.Queue, keyspace.TaskMark): // an internal queue
		task.Handler = lane.HandlerOf(rec.Key)
	default:
		task.Label = lane.Label{Queue: rec.Queue, Handler: lane.HandlerOf(rec.Key)}
	}
	task.State = StateOf(&state, task.Group, now)
	if task.State == Failed {
		task.place = state.FormerPlace()
	}
	return task
}

// Job returns the fields of the task's definition that decide who may see it.
func (t *Task) Job() *jobdef.Job {
	handler, _ := jobdef.SplitHandler(t.Handler)
	return &jobdef.Job{ID: strings.TrimPrefix(t.Key, keyspace.JobPrefix), Queue: t.Queue, Handler: handler}
}

// RunsWithPayload reports whether the task was created by core.Scheduler.RunWith. Its Handler is then
// not the name of a handler.
func (t *Task) RunsWithPayload() bool { return strings.HasSuffix(t.Handler, jobdef.RunOfInfix) }
