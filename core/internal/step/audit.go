package step

import "slices"

// auditAction returns the action name to record in the audit entry for e, or "" if e is not
// audited. The names are stored and shown to users.
func (s *stepper) auditAction(e *Event) string {
	switch e.Type {
	case EventPut:
		switch {
		case e.Once:
			return "run"
		case s.spec == nil || s.st.Mode == ModeDeleted:
			return "created"
		}
		return "edited"
	case EventPause:
		return "paused"
	case EventResume:
		return "resumed"
	case EventSkip:
		return "skipped"
	case EventUnskip:
		return "skip undone"
	case EventDelete:
		return "deleted"
	case EventRunNow:
		return "run"
	case EventBackfill:
		return "backfilled"
	case EventEndBackfills:
		return "backfills ended"
	case EventCancel:
		return "run cancelled"
	case EventFinished, EventClaimRenewed, EventReleased, EventReturned, EventRemovedFromSource, EventDelivery, EventDeliveryAck, EventFence, EventWake, EventCheckpoint, EventSkipPassed:
	}
	return ""
}

// audit appends an audit entry for e, unless the request names no actor. It drops the oldest entry
// if the list is full.
func (s *stepper) audit(e *Event, action string) {
	if s.env.Actor == "" || action == "" {
		return
	}
	s.ef.Action = action
	entries := s.st.Audit
	if len(entries) >= MaxAuditEntries {
		entries = entries[len(entries)-MaxAuditEntries+1:]
	}
	h := auditEntry{At: s.env.Now, Action: action, Actor: s.env.Actor, Fire: e.Fire}
	switch e.Type { //nolint:exhaustive // other events carry their own fire time, or have none
	case EventRunNow:
		h.Fire = s.ef.Fire
	case EventSkip:
		h.Fire = s.st.Last
	}
	s.st.Audit = append(slices.Clone(entries), h)
}

func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}
