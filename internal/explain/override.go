package explain

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core"
)

// OverrideSetting describes the value of one entry of [core.Maintenance.Overrides], as in "limit 5".
func OverrideSetting(o *core.Override) string {
	switch {
	case o.Hold:
		return "hold"
	case o.Limit > 0:
		return fmt.Sprint("limit ", o.Limit)
	}
	return "rate " + o.Rate.String()
}

// OverrideText describes one entry of [core.Maintenance.Overrides] in one line.
func OverrideText(o *core.Override) string {
	text := "the group " + o.Group
	if o.Group == "" {
		text = "the queue " + o.Queue
	}
	if o.Hold {
		text += " is on hold"
	} else {
		text += " has the " + OverrideSetting(o)
	}
	if !o.Until.IsZero() {
		text += " until " + UTC(o.Until)
	}
	if then := (core.Override{Limit: o.ThenLimit, Rate: o.ThenRate}); then != (core.Override{}) {
		text += ", and then the " + OverrideSetting(&then)
	}
	if o.By != "" {
		text += " (by " + o.By + ")"
	}
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return text
}

// IgnoredOverride returns the warning about the pods that ignore a new override, if there are any.
func IgnoredOverride(pods []string) (warnings []string) {
	if len(pods) == 0 {
		return []string{}
	}
	return []string{"these pods run version 0.4.0 or earlier, so they ignore the setting: " + strings.Join(pods, ", ") + "; stop or upgrade them"}
}
