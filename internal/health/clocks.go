package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

const (
	// MaxSkew is the scheduler's limit for a pod's clock skew.
	MaxSkew = 2 * time.Second

	maxClockSpread = 500 * time.Millisecond // between two pods whose own skew is within MaxSkew
	maxClaimLead   = 10 * time.Second       // how early pods may legitimately process fire times
)

// clockProblems compares the pods' clocks with the store's, and with each other.
func (c *Cluster) clockProblems() (found []Problem) {
	remedy := Advise("synchronize the clock of the pod's machine with NTP")
	var others []*core.Pod
	for i := range c.Pods {
		switch p := &c.Pods[i]; {
		case p.Skew.Abs() > MaxSkew:
			cause := fmt.Sprintf("its clock is off by %v", explain.Round(p.Skew.Abs()))
			if p.ClockOff {
				cause += ", so it claims no runs: the backend has no clock, and the pods rely on their own clocks"
			}
			found = append(found, podProblem(PodClock, Severe, p, cause, remedy))
		case !isLive(p, c.Now):
		case p.ClockOff:
			found = append(found, podProblem(PodClock, Notice, p, "it is comparing its clock with the other pods before it claims runs", Advise("wait for about a second")))
		default:
			others = append(others, p)
		}
	}
	if len(others) < 2 {
		return found
	}

	bySkew := func(a, b *core.Pod) int { return cmp.Compare(a.Skew, b.Skew) }
	behind, ahead := slices.MinFunc(others, bySkew), slices.MaxFunc(others, bySkew)
	if spread := ahead.Skew - behind.Skew; spread > maxClockSpread {
		cause := fmt.Sprintf("its clock is %v ahead of the clock of pod %s; timestamps in handlers and logs differ by that much, "+
			"and so can the cluster time if the backend has no clock", explain.Round(spread), behind.Name)
		found = append(found, podProblem(PodClock, Notice, ahead, cause, Advise("run NTP (chrony) on the pods' machines")))
	}
	return found
}

// aheadOfClock reports a job whose coming fire times were processed while the store's clock was ahead.
// Its history, if it has one, then shows an outcome in the future, which a skip on request does not cause.
func (x *Judge) aheadOfClock(j *core.JobStatus) *Problem {
	from := explain.Later(x.Now, x.ReadAt).Add(maxClaimLead)
	endsLater := func(o core.Outcome) bool { return o.Ended.After(from) }
	withoutHistory := j.Keep < 0 && len(j.Progress.Skips) == 0
	if !j.Next.After(from) || !withoutHistory && !slices.ContainsFunc(j.Recent, endsLater) {
		return nil
	}

	expected := explain.NextFire(&j.Job, from)
	if interval := j.Schedule.CompletionInterval(); interval > 0 {
		expected = from.Add(interval)
	}
	if expected.IsZero() || !expected.Before(j.Next) {
		return nil
	}
	return &Problem{
		Kind: JobAhead, Severity: Severe, Next: j.Next,
		Cause:  "fire times were processed early while the backend's clock was ahead, so the next one is " + explain.UTC(j.Next),
		Remedy: Advise("run NTP (chrony) on the backend's machine, and start the job manually until it resumes at that time"),
	}
}
