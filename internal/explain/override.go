package explain

import (
	"fmt"

	"github.com/belfry-io/belfry/core"
)

// OverrideSetting describes the value of one entry of [admin.Maintenance.Overrides], as in "limit 5".
func OverrideSetting(o *core.Override) string {
	switch {
	case o.Hold:
		return "hold"
	case o.Limit > 0:
		return fmt.Sprint("limit ", o.Limit)
	}
	return "rate " + o.Rate.String()
}

// OverrideText describes one entry of [admin.Maintenance.Overrides] in one line.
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
	return text + attribution(o.By, o.Reason)
}

// OverrideWarnings returns the reasons for which a stored override does not take full effect at once.
// inEffect is [admin.Maintenance.Overrides] after the change.
func OverrideWarnings(set *core.Override, inEffect []core.Override) []string {
	warnings := []string{}
	for i := range inEffect {
		o := &inEffect[i]
		sameSetting := set.Limit > 0 && o.Limit > 0 || !set.Rate.IsZero() && !o.Rate.IsZero()
		if o.Group == set.Group && o.Queue == set.Queue && sameSetting && set.Until.IsZero() && !o.Until.IsZero() {
			warnings = append(warnings, fmt.Sprintf("the temporary %s stays in effect until %s; clear it to apply the new value now", OverrideSetting(o), UTC(o.Until)))
		}
	}
	return warnings
}
