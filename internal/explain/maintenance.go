package explain

import "github.com/belfry-io/belfry/core"

// HoldEffect says what happens to the work that becomes due during a hold.
const HoldEffect = "Runs in progress continue. Retries, manual runs, downstream runs and tasks wait. " +
	"When the hold ends, each job's misfire policy applies to the fire times that have passed."

// HoldText describes a hold in one line.
func HoldText(h *core.Hold) string {
	text := "the fleet is on hold"
	if h.Queue != "" {
		text = "the queue " + h.Queue + " is on hold"
	}
	if !h.Until.IsZero() {
		text += " until " + UTC(h.Until)
	}
	if h.By != "" {
		text += " (by " + h.By + ")"
	}
	text += ": " + h.Reason
	if h.Strict {
		text += " (strict: it also stops notifications and the heartbeat job)"
	}
	return text
}
