package core

import (
	"bytes"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
)

// An unreportedWrite is a write of a request that causes events if it is committed.
type unreportedWrite struct {
	transition report.Transition
	state      []byte // the written state, which identifies the write if its response is lost
}

// unreportedWrite describes op, which the request's latest state transition has produced. It returns
// nil if op causes no events.
func (req *request) unreportedWrite(op *Op, now clock.Micros) *unreportedWrite {
	spec := req.effects.SpecOr(req.spec)
	ended := req.effects.Ended
	if req.next.Mode == step.ModeDeleted {
		spec = req.spec // a tombstone has no handler
		ended = req.endedByDeletion(now)
	}
	if len(ended)+len(req.effects.Retries) == 0 {
		return nil
	}
	effects := &step.Effects{Ended: ended, Retries: req.effects.Retries}
	return &unreportedWrite{transition: report.Transition{Spec: spec, Effects: effects, At: now, PodOf: step.NoPod}, state: op.New.State}
}

// endedByDeletion returns the outcomes of a deletion. For a task without a run, the state transition
// records at most a skipped fire time. Such a task counts as cancelled, as it does for WaitTask.
func (req *request) endedByDeletion(now clock.Micros) []step.EndedRun {
	if !req.spec.IsTask() || !req.state.AwaitsRun(req.spec) {
		return req.effects.Ended
	}
	fire := req.spec.OneOff()
	others := slices.DeleteFunc(slices.Clone(req.effects.Ended), func(o step.EndedRun) bool { return o.Run.Fire == fire })
	return append(others, step.EndedRun{Run: step.Run{Fire: fire}, Count: 1, Kind: step.Cancelled, End: now, Reason: "deleted"})
}

// produced reports whether rec is the result of the write. It returns false if w is nil.
func (w *unreportedWrite) produced(rec *Record) bool {
	return w != nil && bytes.Equal(w.state, rec.State)
}

// reportCommitted emits the events of the request's latest write, which the store has committed.
func (s *Scheduler) reportCommitted(req *request) {
	if req.unreported == nil {
		return
	}
	req.unreported.transition.Report(requestListener{s})
	req.unreported = nil
}

// A requestListener passes the events of a request to its Scheduler. It implements [report.Listener].
type requestListener struct{ scheduler *Scheduler }

func (requestListener) Wants(report.EventKind) bool { return true }

func (l requestListener) Emit(internal report.Event) {
	event := publicEvent(&internal)
	event.ByRequest = true
	l.scheduler.notify(event)
}
