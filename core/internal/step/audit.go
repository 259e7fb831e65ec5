package step

import (
	"slices"

	"github.com/belfry-io/belfry/core/internal/jobdef"
	"github.com/belfry-io/belfry/internal/base/jobsource"
)

// auditAction returns the action name to record in the audit entry for event, or "" if event is not
// audited. The names are stored and shown to users.
func (s *stepper) auditAction(event *Event) string {
	switch event.Type {
	case EventPut:
		switch {
		case event.Once:
			return "run"
		case s.spec == nil || s.state.Mode == ModeDeleted:
			return "created"
		}
		return "edited"
	case EventPause:
		return "paused"
	case EventResume:
		return actionResumed
	case EventSkip:
		return "skipped"
	case EventUnskip:
		return "skip undone"
	case EventDelete:
		return "deleted"
	case EventRunNow, EventRetryNow:
		return "run"
	case EventBackfill:
		return "backfilled"
	case EventEndBackfills:
		return "backfills ended"
	case EventCancel:
		return "run cancelled"
	case EventFinished, EventClaimRenewed, EventReleased, EventReturned, EventRemovedFromSource, EventDelivery,
		EventDeliveryAck, EventFence, EventWake, EventCheckpoint, EventSkipPassed:
		// not audited
	}
	return ""
}

// differsOnlyInOrigin reports whether a job was imported from another copy of its file, which is no edit.
func differsOnlyInOrigin(before, after *jobdef.Spec) bool {
	return before != nil && after != nil && before.Source != after.Source &&
		jobsource.File(before.Source) == jobsource.File(after.Source) && before.Equal(&after.Job)
}

const actionResumed = "resumed"

// audit appends an audit entry for event, unless the request names no actor. It drops the oldest
// entry if the list is full.
func (s *stepper) audit(event *Event, action string) {
	if s.env.Actor == "" || action == "" {
		return
	}
	s.effects.Action = action
	entries := s.state.Audit
	if len(entries) >= MaxAuditEntries {
		entries = entries[len(entries)-MaxAuditEntries+1:]
	}
	entry := auditEntry{At: s.env.Now, Action: action, Actor: s.env.Actor, Fire: event.Fire}
	switch event.Type { //nolint:exhaustive // other events carry their own fire time, or have none
	case EventRunNow, EventRetryNow:
		entry.Fire = s.effects.Fire
	case EventSkip:
		entry.Fire = s.state.Last
	}
	s.state.Audit = append(slices.Clone(entries), entry)
}

func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}
