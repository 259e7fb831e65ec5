package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/timetext"
)

// riskySetting returns the problem of a valid definition that may not work as intended, or nil.
func (x *Judge) riskySetting(j *core.JobStatus) *Problem {
	if j.IsTask() {
		return nil
	}
	return cmp.Or(x.missingGroupRate(j), shortMisfireLimit(j), x.joinWithoutWindow(j))
}

// missingGroupRate reports a job that lacks the rate of another job in its group. An override gives all
// members a rate.
func (x *Judge) missingGroupRate(j *core.JobStatus) *Problem {
	if j.Group == "" || j.GroupRate.Starts > 0 {
		return nil
	}
	other := x.ratedMember(j.Group)
	setsRate := func(o core.Override) bool { return o.Group == j.Group && o.Rate.Starts > 0 }
	if other == nil || slices.ContainsFunc(x.Overrides, setsRate) {
		return nil
	}
	return &Problem{
		Kind: JobSetting, Severity: Notice,
		Cause:  fmt.Sprintf("the job has no group_rate, so its starts do not count towards the rate that %s sets for the group %s", other.ID, j.Group),
		Remedy: Advise("give it the same rate ", withSetting(j.ID, "--group-rate", other.GroupRate.String())),
	}
}

// ratedMember returns a known job of the group that has a rate, or nil.
func (x *Judge) ratedMember(group string) *core.JobStatus {
	if x.rated == nil {
		x.rated = map[string]*core.JobStatus{}
		for i := range x.Jobs {
			if j := &x.Jobs[i]; j.GroupRate.Starts > 0 && !j.Deleted {
				x.rated[j.Group] = j
			}
		}
	}
	return x.rated[group]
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
