package health

import (
	"maps"

	"github.com/belfry-io/belfry/core/admintype"
)

// OtherJobs counts the jobs that the survey of a large cluster does not hold.
func (c *Cluster) OtherJobs() []admintype.JobCount {
	if c.Survey.Census == nil {
		return nil
	}
	return c.Survey.Census.Others
}

// AnyUnserved reports whether some of the counted jobs will fire although no pod can run them.
func (c *Cluster) AnyUnserved(count *admintype.JobCount) bool {
	p := c.UnservedClass(count)
	return p != nil && p.Count > 0
}

// JobHealths returns the health of each of c.Jobs.
func (c *Cluster) JobHealths() []Health {
	all := make([]Health, len(c.Jobs))
	for i := range c.Jobs {
		all[i] = c.Health(&c.Jobs[i])
	}
	return all
}

// CountStates returns the number of jobs in each state that has any, given the result of JobHealths.
func (c *Cluster) CountStates(healths []Health) map[string]int {
	n := map[string]int{}
	for i := range healths {
		n[healths[i].State]++
	}
	for _, count := range c.OtherJobs() {
		n[StatePaused] += count.Paused
		n[StateFinished] += count.Finished
		n[StateWaiting] += count.Manual
		if c.AnyUnserved(&count) {
			n[StateUnserved] += count.Waiting + count.Failing
			continue
		}
		n[StateFailing] += count.Failing
		n[StateWaiting] += count.Waiting
	}
	maps.DeleteFunc(n, func(_ string, count int) bool { return count == 0 })
	return n
}

// OverdueTaskCount returns a lower bound of the number of overdue tasks.
func (c *Cluster) OverdueTaskCount() (n int) {
	for i := range c.Survey.OverdueTasks {
		n += c.Survey.OverdueTasks[i].Count
	}
	return n
}
