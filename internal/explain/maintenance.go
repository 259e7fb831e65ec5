package explain

import (
	"slices"

	"github.com/belfry-io/belfry/core/admintype"
)

// HoldEffect says what happens to the work that becomes due during a hold.
const HoldEffect = "Runs in progress continue. Retries, manual runs, downstream runs and tasks wait. " +
	"When the hold ends, each job's misfire policy applies to the fire times that have passed."

// HoldText describes a hold in one line.
func HoldText(h *admintype.Hold) string {
	text := holdTarget(h) + " is on hold"
	if !h.Until.IsZero() {
		text += " until " + UTC(h.Until)
	}
	text += attribution(h.By, h.Reason)
	if h.Strict {
		text += " (strict: it also stops notifications and the heartbeat job)"
	}
	return text
}

// CordonText describes a cordon in one line.
func CordonText(c *admintype.Cordon) string {
	return "pod " + c.Pod + " is cordoned" + attribution(c.By, c.Reason)
}

// attribution returns " (by ACTOR): REASON" without the parts that are empty.
func attribution(by, reason string) (text string) {
	if by != "" {
		text += " (by " + by + ")"
	}
	if reason != "" {
		text += ": " + reason
	}
	return text
}

// StrictnessWarning returns a warning if h replaces a strict hold among before without being strict
// itself, and otherwise "".
func StrictnessWarning(before []admintype.Hold, h *admintype.Hold) string {
	wasStrict := slices.ContainsFunc(before, func(old admintype.Hold) bool { return old.Queue == h.Queue && old.Strict })
	if h.Strict || !wasStrict {
		return ""
	}
	return "the hold on " + holdTarget(h) + " is no longer strict, so it does not stop notifications or the heartbeat job; " +
		"to stop them, repeat the hold with the strict option"
}

func holdTarget(h *admintype.Hold) string {
	if h.Queue == "" {
		return "the fleet"
	}
	return "the queue " + h.Queue
}
