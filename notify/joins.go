package notify

import (
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
)

// joinGracePeriod is the delay before reporting a blocked join. It allows for creating and linking
// the jobs one after another.
const joinGracePeriod = 5 * time.Minute

// checkJoin returns a [Blocked] condition if the job's wait for its upstream jobs needs attention.
// A hold or an unfinished migration neither opens nor resolves an alert, because upstream jobs are
// then expected to be late or absent.
func (x *snapshot) checkJoin(j *core.JobStatus, c *alertState, judge *health.Judge) []condition {
	wait := judge.Join(j)
	if wait == nil {
		return nil
	}
	frozen := x.partial || x.holdsJob(&j.Job)
	_, reported := c.Reported[Blocked]
	if wait.Blocked && !frozen || reported && (frozen || wait.Unsettled) {
		return []condition{{kind: Blocked, problem: wait.Problem, remedy: wait.Remedy}}
	}
	return nil
}
