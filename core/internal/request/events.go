package request

import (
	"bytes"
	"slices"

	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/report"
	"github.com/belfry-io/belfry/core/internal/step"
	"github.com/belfry-io/belfry/core/jobtype"
	"github.com/belfry-io/belfry/core/storetype"
)

// An unreportedWrite is a write of a request that causes events if it is committed.
type unreportedWrite struct {
	transition report.Transition
	state      []byte // the written state, which identifies the write if its response is lost
}

// unreportedWrite describes op, which the request's latest state transition has produced. It returns
// nil if op causes no events.
func (req *Request) unreportedWrite(op *storetype.Op, now clock.Micros) *unreportedWrite {
	spec := req.Effects.SpecOr(req.Spec)
	ended := req.Effects.Ended
	if req.Next.Mode == step.ModeDeleted {
		spec = req.Spec // a tombstone has no handler
		ended = req.endedByDeletion(now)
	}
	if len(ended)+len(req.Effects.Retries) == 0 {
		return nil
	}
	effects := &step.Effects{Ended: ended, Retries: req.Effects.Retries}
	return &unreportedWrite{transition: report.Transition{Spec: spec, Effects: effects, At: now, PodOf: step.NoPod}, state: op.New.State}
}

// endedByDeletion returns the outcomes of a deletion. For a task without a run, the state transition
// records at most a skipped fire time. Such a task counts as cancelled, as it does for WaitTask.
func (req *Request) endedByDeletion(now clock.Micros) []step.EndedRun {
	if !req.Spec.IsTask() || !req.State.AwaitsRun(req.Spec) {
		return req.Effects.Ended
	}
	fire := req.Spec.OneOff()
	others := slices.DeleteFunc(slices.Clone(req.Effects.Ended), func(o step.EndedRun) bool { return o.Run.Fire == fire })
	return append(others, step.EndedRun{Run: step.Run{Fire: fire}, Count: 1, Kind: jobtype.Cancelled, End: now, Reason: "deleted"})
}

// produced reports whether rec is the result of the write. It returns false if w is nil.
func (w *unreportedWrite) produced(rec *storetype.Record) bool {
	return w != nil && bytes.Equal(w.state, rec.State)
}

// reportCommitted emits the events of the request's latest write, which the store has committed.
func (c *Client) reportCommitted(req *Request) {
	if req.unreported == nil {
		return
	}
	req.unreported.transition.Report(requestListener{c})
	req.unreported = nil
}

// A requestListener passes the events of a request to its Scheduler. It implements [report.Listener].
type requestListener struct{ client *Client }

func (requestListener) Wants(jobtype.EventKind) bool { return true }

func (l requestListener) Emit(internal jobtype.Event) {
	event := internal
	event.ByRequest = true
	l.client.Notify(event)
}
