package health

import (
	"cmp"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

// UnservedClass returns the problem of counted jobs whose handler no pod has, or nil. Its Count can be 0
// if the survey holds all such jobs.
func (x *Judge) UnservedClass(class *admintype.JobCount) *Problem {
	if class.Handler == "" {
		return nil
	}
	job := &core.Job{Queue: class.Queue, Handler: class.Handler, EveryPod: class.EveryPod}
	missing := UnservedJob(x.Pods, job, x.Now)
	if !missing.Exists() {
		return nil
	}
	p := x.unservedProblem(job, missing)
	p.Count = class.Waiting + class.Failing
	return p
}

// CountedJobProblems returns the problems of the jobs that the survey of a large cluster has only counted.
func (c *Cluster) CountedJobProblems() (found []Problem) {
	for _, class := range c.OtherJobs() {
		p := cmp.Or(c.UnservedClass(&class), UnreadFailures(class.Failing))
		if p.Count > 0 {
			found = append(found, *p)
		}
	}
	return c.withoutSymptoms(found)
}

// UnreadFailures returns the problem of failing jobs that are too many to judge one by one.
func UnreadFailures(count int) *Problem {
	return &Problem{
		Kind: JobFailing, Severity: Severe, Count: count,
		Cause: "too many jobs are failing to read all of them", Remedy: Advise("list the failures ", withFailedRuns()),
	}
}

// UnreadDelays is like [UnreadFailures] for jobs that are severely overdue.
func UnreadDelays(count int) *Problem {
	return &Problem{
		Kind: JobOverdue, Severity: Severe, Count: count,
		Cause: "too many jobs are overdue to read all of them", Remedy: Advise("find the cause with belfry doctor"),
	}
}

// CensusAge describes how current the counts of a census are.
func CensusAge(c *admin.Census, now time.Time) string {
	text := "the counts are lower bounds, because the first count of all jobs has not finished"
	if !c.Counted.IsZero() {
		text = "the counts are up to " + max(time.Second, now.Sub(c.Counted)).Round(time.Second).String() + " old"
	}
	if !c.Counting {
		text += ", and no pod is counting now"
	}
	return text
}
