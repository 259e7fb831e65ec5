package doctorcmd

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// An incomplete describes a diagnosis that is based on a part of the jobs.
type incomplete struct {
	*core.Census

	Checked int `json:"checked"` // number of jobs that were read
}

// useCensus adds what the census knows about the jobs that were not checked.
func (d *diagnosis) useCensus(survey *core.Survey) {
	c := survey.Census
	d.Incomplete = &incomplete{Census: c, Checked: d.Jobs}
	d.Jobs = c.Jobs
	for name, n := range c.Calendars {
		d.calendarUses[name] = max(d.calendarUses[name], n)
	}
	const remedy = "run belfry doctor --all to check every job"
	text := fmt.Sprintf("only %d of about %d jobs were checked; %s", d.Incomplete.Checked, c.Jobs, health.CensusAge(c, survey.Now))
	if len(c.Truncated) > 0 {
		text += "; there are too many jobs of these sorts to check all: " + strings.Join(c.Truncated, ", ")
	}
	d.add(notice, "incomplete", text, remedy)
	failing := 0
	for i := range c.Others {
		failing += c.Others[i].Failing
	}
	if failing > 0 {
		d.add(notice, "jobs", "the latest run failed for about "+output.Plural(failing, "unchecked job"), remedy)
	}
	for _, class := range health.UnservedClasses(survey, d.Time) {
		if class.Count > 0 && !d.podsBlocked {
			d.add(severe, "jobs", fmt.Sprintf("%s, so about %s with the handler %s cannot run", class.Problem, output.Plural(class.Count, "unchecked job"), class.Job.Handler), class.Remedy)
		}
	}
}
