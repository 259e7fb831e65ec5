package cmdutil

import "runtime"

// CollectEvery is the number of jobs after which a [Collector] collects garbage.
const CollectEvery = 250

// A Collector bounds the peak memory of a command that encodes or parses many jobs. The belfry binary
// lets a busy heap grow to five times its live size. A Collector runs the garbage collector sooner,
// without changing a process-wide setting.
type Collector struct{ jobs int }

// Add counts processed jobs.
func (c *Collector) Add(jobs int) {
	if c.jobs += jobs; c.jobs >= CollectEvery {
		c.jobs = 0
		runtime.GC()
	}
}
