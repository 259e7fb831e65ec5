package health

import (
	"cmp"
	"fmt"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// riskySetting returns the problem of a valid definition that may not work as intended, or nil.
func (x *Judge) riskySetting(j *core.JobStatus) *Problem {
	if j.IsTask() {
		return nil
	}
	return cmp.Or(shortMisfireLimit(j), x.joinWithoutWindow(j))
}

// shortMisfireLimit reports a misfire.until that ends before a fire time counts as missed.
func shortMisfireLimit(j *core.JobStatus) *Problem {
	if j.Misfire.Until == 0 || j.Next.IsZero() {
		return nil
	}
	threshold := j.MisfireAfter(j.Next)
	if threshold <= j.Misfire.Until {
		return nil
	}
	until := timetext.Short(j.Misfire.Until)
	return &Problem{
		Kind: JobSetting, Severity: Notice,
		Cause:  fmt.Sprintf("misfire.until is %s, but a run can start up to %s late without counting as missed", until, timetext.Short(threshold)),
		Remedy: Advise("lower misfire.after ", withSetting(j.ID, "--misfire-after", until)),
	}
}

// joinWithoutWindow reports a join that needs a time window to pair the right runs.
func (x *Judge) joinWithoutWindow(j *core.JobStatus) *Problem {
	missing := x.Required.MissingWindow(&j.Job, x.Now)
	if !missing.Exists() {
		return nil
	}
	return &Problem{
		Kind: JobSetting, Severity: Notice,
		Cause:  "the join can pair the wrong runs, because " + missing.Cause,
		Remedy: Advise(missing.Remedy, ", ", withTimeWindow(j.ID)),
	}
}
