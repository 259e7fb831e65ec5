package jobdef

import (
	"cmp"

	"github.com/belfry-io/belfry/core/jobtype"
)

// Reruns reports whether a run is repeated if its pod dies or stops. By default, that is the case
// for a job with retries, because they declare it safe to repeat. A task has to specify it.
func (j *Job) Reruns() bool {
	if j.Recover == jobtype.RecoverAuto {
		return j.Retry.Max > 0 && j.EveryPod == "" && !j.Enqueued()
	}
	return j.Recover == jobtype.RecoverRerun
}

const maxMisfireLimit = 1000

// MisfireLimit returns how many of the most recent misfires may run.
func (j *Job) MisfireLimit() int {
	switch j.Misfire.Mode {
	case jobtype.MisfireSkip:
		return 0
	case jobtype.MisfireAll:
		return cmp.Or(j.Misfire.Limit, 100)
	case jobtype.MisfireOnce: // the default
	}
	return 1
}
