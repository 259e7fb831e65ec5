package core

import "slices"

// auditAction returns the action name to record in the audit entry for e, or "" if e is not
// audited. The names are stored and shown to users.
func (s *stepper) auditAction(e *event) string {
	switch e.typ {
	case evPut:
		switch {
		case e.once:
			return "run"
		case s.spec == nil || s.st.Mode == modeDeleted:
			return "created"
		}
		return "edited"
	case evPause:
		return "paused"
	case evResume:
		return "resumed"
	case evSkip:
		return "skipped"
	case evUnskip:
		return "skip undone"
	case evDelete:
		return "deleted"
	case evRunNow:
		return "run"
	case evBackfill:
		return "backfilled"
	case evEndBackfills:
		return "backfills ended"
	case evCancel:
		return "run cancelled"
	case evFinished, evClaimRenewed, evReleased, evReturned, evRemovedFromSource, evDelivery, evDeliveryAck, evFence, evWake, evCheckpoint, evSkipPassed:
	}
	return ""
}

// audit appends an audit entry for e, unless the request names no actor. It drops the oldest entry
// if the list is full.
func (s *stepper) audit(e *event, action string) {
	if s.env.Actor == "" || action == "" {
		return
	}
	s.ef.Action = action
	entries := s.st.Audit
	if len(entries) >= maxAuditEntries {
		entries = entries[len(entries)-maxAuditEntries+1:]
	}
	h := auditEntry{At: s.env.Now, Action: action, Actor: s.env.Actor, Fire: e.fire}
	switch e.typ { //nolint:exhaustive // other events carry their own fire time, or have none
	case evRunNow:
		h.Fire = s.ef.Fire
	case evSkip:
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
