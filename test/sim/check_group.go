//go:build belfrysim

package sim

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// checkGroup checks that starting x does not exceed the limit of its concurrency group. Runs that
// may continue on a disconnected pod are not counted, because their slots can be released.
func (c *checker) checkGroup(x *activeRun) {
	job := x.definition()
	if job.Group == "" || job.Group == rateGroup {
		return
	}
	c.tot.Grouped++
	var beside []string
	for _, j := range c.watched {
		for o := range j.running {
			if o.definition().Group == job.Group && o.stops() && o.mayAct() {
				beside = append(beside, o.run.String()+" on "+o.pod.name)
			}
		}
	}
	if limit := max(job.GroupLimit, 1); len(beside) >= limit {
		c.w.fail("group", x.watch.id, "%s starts %s while %v are running in the group %s, whose limit is %d", x.pod.name, x.run.Trigger, beside, job.Group, limit)
	}
}

// checkRate checks that no window contains more starts than the group's rate allows (rule R23). It
// ignores a start that a freeze has delayed, and starts whose record a failover may have lost.
func (c *checker) checkRate(x *activeRun) {
	if x.definition().Group != rateGroup || x.pod.justThawed() {
		return
	}
	c.w.note(rateKey, "%s starts %s", x.pod.name, x.run.Trigger)
	c.tot.Metered++
	c.metered = append(c.metered, time.Now())
	rate := c.w.groupRate()
	if len(c.metered) <= rate.Starts {
		return
	}
	first := c.metered[len(c.metered)-1-rate.Starts]
	if d := time.Since(first); d < rate.Per-c.w.clockError() && c.lostAt.Before(first.Add(-staleness)) {
		c.w.fail("rate", rateKey, "%s starts %s, which makes %d starts in %v at a rate of %v", x.pod.name, x.run.Trigger, rate.Starts+1, d, rate)
	}
}

// lostCommits records that a failover has lost commits.
func (c *checker) lostCommits() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lostAt = time.Now()
}

// definition returns the job as it was when the run was claimed.
func (x *activeRun) definition() core.Job { return x.watch.policies[x.run.Token] }
