package health

import "github.com/belfry-io/belfry/core"

// riskySetting reports a join that needs a time window to pair the right runs.
func (x *Judge) riskySetting(j *core.JobStatus) *Problem {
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
