package taskindex

import (
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/internal/lane"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/storetype"
)

// A State is the state of a task. It has the values of core.TaskState, which documents them.
type State uint8

// Task states.
const (
	Ready State = iota + 1
	Waiting
	Running
	Scheduled
	Retrying
	Failed
	Paused
	Finished
)

// Due reports whether a task in this state waits only for a worker or for its group.
func (s State) Due() bool { return s == Ready || s == Waiting }

// A Task describes a task without its definition.
type Task struct {
	lane.Label // Queue is empty if the record does not show it; only lanes have the fields of a group

	Key     string
	State   State
	ReadyAt clock.Micros
	Rev     uint64 // orders the tasks that are due in one millisecond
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
	case step.InLane(rec), rec.Queue == keyspace.FailedQueue && state.Lane != "":
		task.Label = lane.DecodeLabel(rec.Key, state.Lane)
	case strings.HasPrefix(rec.Queue, keyspace.TaskMark): // an internal queue
		task.Handler = lane.HandlerOf(rec.Key)
	default:
		task.Label = lane.Label{Queue: rec.Queue, Handler: lane.HandlerOf(rec.Key)}
	}
	task.State = StateOf(&state, task.Group, now)
	return task
}

// StateOf returns the state of a task in the given group, or 0 if the task is deleted.
func StateOf(state *step.State, group string, now clock.Micros) State {
	claimed := func(r step.Run) bool { return r.Claim != "" }
	switch {
	case state.Mode == step.ModeDeleted:
		return 0
	case state.EndedInFailure():
		return Failed
	case slices.ContainsFunc(state.Runs, claimed):
		return Running
	case state.ReadyAt() == 0:
		return Finished
	case state.ReadyAt() <= now:
		return dueState(group)
	case len(state.Runs) > 0:
		return Retrying
	case state.Mode == step.ModePaused:
		return Paused
	}
	return Scheduled
}

func dueState(group string) State {
	if group == "" {
		return Ready
	}
	return Waiting
}

// Job returns the fields of the task's definition that decide who may see it.
func (t *Task) Job() *jobdef.Job {
	handler, _ := jobdef.SplitHandler(t.Handler)
	return &jobdef.Job{ID: strings.TrimPrefix(t.Key, keyspace.JobPrefix), Queue: t.Queue, Handler: handler}
}

// RunsWithPayload reports whether the task was created by core.Scheduler.RunWith. Its Handler is then
// not the name of a handler.
func (t *Task) RunsWithPayload() bool { return strings.HasSuffix(t.Handler, jobdef.RunOfInfix) }
