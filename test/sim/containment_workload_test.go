//go:build belfrysim

package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A workload describes a cluster, its work and its broken parts. Times count from the first Enqueue.
type workload struct {
	brokenParts

	seed    uint64 // of the network and the pod names
	pods    int    // not counting a failing pod
	workers int    // of each pod
	oneWay  time.Duration
	busy    bool // the work can occupy every worker
	tenants []*tenant
	tasks   []plannedTask
}

// A tenant is the unit of comparison. It is either a job or a set of tasks with the same policies.
type tenant struct {
	name    string
	handler string
	group   string
	limit   int
	rate    core.Rate
	ordered bool
	retry   core.Retry
	longest time.Duration // the duration of its slowest handler, and of every run of a job
	every   time.Duration // the interval of a recurring job
	once    time.Duration // the fire time of a one-off job
	fault   tenantFault
}

// A tenantFault is the behaviour of a broken tenant's handlers. It is empty for a healthy tenant.
type tenantFault string

const (
	faultFails  tenantFault = "fails"
	faultHangs  tenantFault = "hangs"
	faultPoison tenantFault = "poison"
)

// A plannedTask has a fixed duration, so that it takes equally long in both runs of a workload.
type plannedTask struct {
	tenant   *tenant
	at       time.Duration
	duration time.Duration
}

// longestRetryDelay is below resumeTime, so that every task is due again within that time after an outage.
const longestRetryDelay = 40 * time.Second

// longestBusyHandler limits the duration of handlers in a busy workload.
const longestBusyHandler = 15 * time.Second

var workloadHandlers = []string{"mail", "hook", "report"}

func (w *workload) podName(n int) string { return fmt.Sprintf("%d.%d", w.seed, n) }

func (t *tenant) isJob() bool { return t.every > 0 || t.once > 0 }

func (t *tenant) String() string {
	return fmt.Sprintf("%s (handler %s, group %q, limit %d, rate %q, ordered %v, every %v, handlers up to %v, retry delay %v)",
		t.name, t.handler, t.group, t.limit, t.rate, t.ordered, t.every, t.longest, t.retry.Delay)
}

func (w *workload) String() string {
	return fmt.Sprintf("seed %d: %d healthy pods with %d workers, busy %v, latency %v, %d tenants and jobs, %d tasks, broken %+v",
		w.seed, w.pods, w.workers, w.busy, w.oneWay, len(w.tenants), len(w.tasks), w.brokenParts)
}

// drawWorkload returns healthy work that arrives during the given period.
func drawWorkload(r *rand.Rand, seed uint64, period time.Duration) *workload {
	w := &workload{
		seed: seed, pods: oneOf(r, 3, 3, 3, 4, 4, 5, 7, 11), workers: oneOf(r, 64, 128, 256),
		oneWay: between(r, 500*time.Microsecond, 5*time.Millisecond), busy: r.IntN(4) == 0,
	}
	if period > outageLength { // a long simulation of many pods costs too much CPU time
		w.pods = 3
		w.workers = 256
	}
	if w.busy {
		w.workers = 4 + r.IntN(5)
	}
	handlers := workloadHandlers[:1+r.IntN(len(workloadHandlers))]
	tenants := 8 + r.IntN(9)
	if period > outageLength {
		tenants = 8
	}
	for n := range tenants {
		w.drawTenant(r, fmt.Sprint("tenant-", n), oneOf(r, handlers...), period)
	}
	for n := range 2 + r.IntN(4) {
		job := &tenant{
			name: fmt.Sprint("job-", n), handler: oneOf(r, handlers...), retry: drawRetry(r),
			longest: between(r, time.Millisecond, time.Second),
		}
		if r.IntN(3) == 0 {
			job.once = between(r, time.Second, period/2)
		} else {
			job.every = oneOf(r, 3*time.Second, 5*time.Second, 10*time.Second)
		}
		w.tenants = append(w.tenants, job)
	}
	return w
}

// drawRetry returns a policy with enough retries to outlast an outage.
func drawRetry(r *rand.Rand) core.Retry {
	return core.Retry{Max: 100, Delay: oneOf(r, 200*time.Millisecond, time.Second, 5*time.Second), Cap: longestRetryDelay}
}

// drawTenant adds a tenant with a backlog, steady arrivals or both.
func (w *workload) drawTenant(r *rand.Rand, name, handler string, period time.Duration) {
	t := &tenant{name: name, handler: handler, group: name, retry: drawRetry(r)}
	t.longest = oneOf(r, 20*time.Millisecond, time.Second, 4*time.Second)
	switch r.IntN(6) {
	case 0, 1:
		t.rate = oneOf(r, core.Rate{Starts: 1, Per: 2 * time.Second}, core.Rate{Starts: 2, Per: 5 * time.Second},
			core.Rate{Starts: 4, Per: 10 * time.Second})
	case 2:
		t.ordered = true
		t.limit = 1
	case 3:
		t.limit = 2 + r.IntN(4)
		t.longest = oneOf(r, 2*time.Second, 10*time.Second)
	default:
		t.group = ""
		t.longest = oneOf(r, 50*time.Millisecond, 10*time.Second, 30*time.Second, 2*time.Minute)
	}
	if w.busy {
		t.longest = min(t.longest, longestBusyHandler)
	}
	w.tenants = append(w.tenants, t)

	count := 25 + r.IntN(25)
	backlog := oneOf(r, 0, count/2, count, count)
	if period > outageLength { // every waiting task is retried throughout the outage
		backlog /= 4
	}
	for n := range count {
		task := plannedTask{tenant: t, duration: between(r, t.longest/4, t.longest)}
		if n >= backlog {
			task.at = between(r, 0, period)
		}
		w.tasks = append(w.tasks, task)
	}
}

// addBacklog adds a tenant with count tasks of its longest duration, all enqueued at the same time.
func (w *workload) addBacklog(t *tenant, count int, at time.Duration) {
	w.tenants = append(w.tenants, t)
	for range count {
		w.tasks = append(w.tasks, plannedTask{tenant: t, at: at, duration: t.longest})
	}
}

// arrivals returns the tasks in the order in which they are enqueued.
func (w *workload) arrivals() []plannedTask {
	tasks := slices.Clone(w.tasks)
	slices.SortStableFunc(tasks, func(a, b plannedTask) int { return cmp.Compare(a.at, b.at) })
	return tasks
}

// size returns the number of the tenant's tasks.
func (w *workload) size(t *tenant) int {
	n := 0
	for _, task := range w.tasks {
		if task.tenant == t {
			n++
		}
	}
	return n
}
