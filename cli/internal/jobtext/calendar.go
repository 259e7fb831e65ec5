package jobtext

import (
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/daysoff"
)

// JobsUse returns "1 job uses" or "N jobs use".
func JobsUse(jobs int) string {
	if jobs == 1 {
		return "1 job uses"
	}
	return output.Plural(jobs, "job") + " use"
}

// DayOff formats an excluded date or date range, followed by its name if it has one.
func DayOff(d *core.DayOff) string {
	if d.Name == "" {
		return daysoff.Span(*d)
	}
	return daysoff.Span(*d) + " " + d.Name
}
