package taskindex

import (
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/step"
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

// Facts determine the state of a task. They come from its record or from its core.JobStatus.
type Facts struct {
	Deleted bool
	Failed  bool // see step.State.EndedInFailure
	Paused  bool
	Group   string
	HasRun  bool // a run is live, whether it is claimed or not
	Claimed bool
	ReadyAt clock.Micros // see step.State.ReadyAt
}

// State returns the state of the task, or 0 if the task is deleted.
func (f Facts) State(now clock.Micros) State {
	switch {
	case f.Deleted:
		return 0
	case f.Failed:
		return Failed
	case f.Claimed:
		return Running
	case f.ReadyAt == 0:
		return Finished
	case f.ReadyAt <= now:
		return dueState(f.Group)
	case f.HasRun:
		return Retrying
	case f.Paused:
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

// StateOf returns the state of a task in the given group, or 0 if the task is deleted.
func StateOf(state *step.State, group string, now clock.Micros) State {
	return Facts{
		Deleted: state.Mode == step.ModeDeleted,
		Failed:  state.EndedInFailure(),
		Paused:  state.Mode == step.ModePaused,
		Group:   group,
		HasRun:  len(state.Runs) > 0,
		Claimed: state.HasClaim(),
		ReadyAt: state.ReadyAt(),
	}.State(now)
}
