package why

import (
	"cmp"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

func (f *Facts) noteOverrides(judge *health.Judge) {
	f.groupHeld = judge.GroupHeld(&f.job.Job)
	if f.job.IsTask() {
		f.queueRate = judge.QueueRate(cmp.Or(f.job.Queue, core.DefaultQueue))
	}
}

// hold returns the hold on the job's queue or group.
func (f *Facts) hold() health.Obstacle {
	if held := health.Held(f.pods, &f.job.Job, f.now); held.Exists() {
		return held
	}
	return f.groupHeld
}

// groupLimit returns the concurrency limit that is in effect for the job.
func (f *Facts) groupLimit() int {
	for i := range f.group.Overrides {
		if limit := f.group.Overrides[i].Limit; limit > 0 && !f.job.Ordered {
			return limit
		}
	}
	var count core.GroupCount
	count.Add(&f.job.Job)
	return count.Limit
}

// groupRate returns the rate limit that is in effect for the job.
func (f *Facts) groupRate() core.Rate {
	for i := range f.group.Overrides {
		if rate := f.group.Overrides[i].Rate; !rate.IsZero() {
			return rate
		}
	}
	return f.job.GroupRate
}

// waitsForQueueRate reports whether the queue has a rate, and the task's group is not full.
func (f *Facts) waitsForQueueRate() bool {
	return !f.queueRate.IsZero() && (f.job.Group == "" || len(f.group.Places) < f.groupLimit())
}

func (f *Facts) explainQueueRate(e *Explanation) {
	e.add("waits", "for its turn under the rate of queue %s (%s)", cmp.Or(f.job.Queue, core.DefaultQueue), f.queueRate)
	f.explainWorkers(e)
}
