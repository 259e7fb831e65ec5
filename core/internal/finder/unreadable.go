package finder

import (
	"strings"
	"sync"

	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/core/jobtype"
)

// unreadableJobs remembers the jobs that the pod cannot decode, so that each is reported only once.
type unreadableJobs struct {
	mu       sync.Mutex
	reported map[string]string // last reported error text, by record key
}

// maxUnreadableJobs is the number of remembered jobs at which the set is cleared. A job may then be
// reported again.
const maxUnreadableJobs = 10_000

func (u *unreadableJobs) firstReport(key string, err error) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.reported[key] == err.Error() {
		return false
	}
	if u.reported == nil || len(u.reported) >= maxUnreadableJobs {
		u.reported = map[string]string{}
	}
	u.reported[key] = err.Error()
	return true
}

// ReportUnreadable emits an event for a job whose record this pod cannot decode. The job is left to
// pods that can decode it.
func (f *Finder) ReportUnreadable(key string, err error) {
	if f.unreadable.firstReport(key, err) {
		trigger := jobtype.Trigger{Job: strings.TrimPrefix(key, keyspace.JobPrefix)}
		f.Listener.Emit(jobtype.Event{Kind: jobtype.EventUnreadable, Time: f.clock.StoreTime().Time(), Trigger: trigger, Err: err})
	}
}
