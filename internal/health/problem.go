package health

import (
	"fmt"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

// A Severity tells whether a [Problem] needs action now.
type Severity string

// These are the severities.
const (
	Severe Severity = "severe" // work is not getting done, or data can be lost
	Notice Severity = "notice"
)

func severeIf(condition bool) Severity { //nolint:revive // converts a condition
	if condition {
		return Severe
	}
	return Notice
}

// A Problem is one thing that is wrong with a cluster.
type Problem struct {
	Kind     Kind
	Subject  string // see [Area]; empty for jobs that were only counted
	Severity Severity
	Since    time.Time // zero if unknown
	Cause    string

	// Remedy ends with the action that solves the problem, if there is one.
	Remedy Remedy

	// Description and Runbook come from the job's definition, in AreaJobs.
	Description string
	Runbook     string

	// CausedBy names the job whose own problem explains this one.
	CausedBy string

	Count   int       // affected tasks or counted jobs; 0 if the problem is about one subject
	Times   int       // consecutive failures of a job
	AtLeast bool      // Count or Times is a lower bound
	Next    time.Time // next fire time of a failing or unserved job

	Task    *core.JobStatus // an example, in AreaTasks; may be nil
	Attempt *core.Outcome   // the latest one, if a job is failing although it has retries left
	Pod     *core.Pod       // set in AreaPods
	Jobs    []string        // jobs whose runs a silent pod holds
	Backlog *Problem        // the wait of the same tasks, which is not listed if their failures explain it

	// Unconfirmed is true if the problem was found earlier, and there is now no evidence either way.
	Unconfirmed bool

	attempts *admin.Activity // the attempts that fail on Pod
	reporter *core.Pod       // a pod that has a problem in AreaCluster
}

// IsSevere reports whether the severity is [Severe].
func (p *Problem) IsSevere() bool { return p.Severity == Severe }

// Weight returns the number of problems that p stands for, which exceeds 1 only for counted jobs.
func (p *Problem) Weight() int {
	if p.Kind.Area() == AreaJobs {
		return max(p.Count, 1)
	}
	return 1
}

// plural returns a phrase such as "1 job" or "2 jobs".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
