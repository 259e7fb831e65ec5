package cli

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/health"
	"github.com/belfry-io/belfry/notify"
)

func TestRelease_HealthyWeekRaisesNoAlert(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		runs := startHealthySite(x)
		for range 7 {
			x.busyHours()
			x.pods["b"].stop() // as an autoscaler would
			x.pods["c"].stop()
			x.watch(time.Until(time.Now().Truncate(24*time.Hour).Add(24*time.Hour)), 5*time.Minute)
			x.deploy()
		}
		runs.want(x.t, map[string]int{"daily-report": 7, "weekly-report": 1, "task": 7 * tasksPerDay})
	})
}

func TestHeavy_HealthyNightRaisesNoAlert(t *testing.T) {
	t.Parallel()
	withSite(t, func(x *site) {
		runs := startHealthySite(x)
		x.busyHours()
		runs.want(x.t, map[string]int{"daily-report": 1, "weekly-report": 0, "task": tasksPerDay})
	})
}

// successCounts counts the successful calls of the handler by job ID, and those of all tasks as "task".
type successCounts struct {
	mu    sync.Mutex
	byJob map[string]int
}

// work takes 10 seconds, or 4 minutes for an export. One first attempt in ten fails.
func (c *successCounts) work(ctx context.Context, run core.Run) error {
	duration := 10 * time.Second
	if strings.HasPrefix(run.Job, "work~export") {
		duration = 4 * time.Minute
	}
	if err := take(duration)(ctx, run); err != nil {
		return err
	}
	if run.Attempt == 1 && failsOnce(&run) {
		return errors.New("connection reset")
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if strings.HasPrefix(run.Job, "work~") {
		run.Job = "task"
	}
	c.byJob[run.Job]++
	return nil
}

// failsOnce selects one run in ten. It selects the same tasks in every test run, because random failures
// would sometimes form a streak that counts as an outage.
func failsOnce(run *core.Run) bool {
	key := run.String()
	if strings.HasPrefix(run.Job, "work~") {
		key = run.Job // a task's fire time depends on how long the deployments took
	}
	return crc32.ChecksumIEEE([]byte(key))%10 == 0
}

func (c *successCounts) want(t *testing.T, want map[string]int) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for job, n := range want {
		if c.byJob[job] != n {
			t.Errorf("%s succeeded %d times, want %d", job, c.byJob[job], n)
		}
	}
}

func startHealthySite(x *site) *successCounts {
	counts := &successCounts{byJob: map[string]int{}}
	x.inject(siteFaults{work: counts.work})
	x.deploy()
	jobs := []core.Job{
		{ID: "poll", Schedule: core.Every(time.Minute), Labels: map[string]string{core.LabelSuccessWithin: "5m"}},
		{ID: "orders", Schedule: core.Cron("5 0 * * *", "UTC"), OnSuccess: []string{"daily-report", "weekly-report"}},
		{ID: "stock", Schedule: core.Cron("15 0 * * *", "UTC"), OnSuccess: []string{"daily-report"}},
		{ID: "payroll", Schedule: core.Cron("10 0 * * 3", "UTC"), OnSuccess: []string{"weekly-report"}},
		{ID: "daily-report", Schedule: core.Manual(), Requires: []string{"orders", "stock"}, RequiresWithin: 20 * time.Minute},
		{ID: "weekly-report", Schedule: core.Manual(), Requires: []string{"orders", "payroll"}, RequiresWithin: 20 * time.Minute},
	}
	for i := range jobs {
		jobs[i].Handler, jobs[i].Queue, jobs[i].Retry = "work", "q", core.Retry{Max: 3}
	}
	x.must(x.client.Put(x.t.Context(), append(jobs, notify.Job())...))
	return counts
}

// deploy replaces the pods one after another.
func (x *site) deploy() {
	for _, name := range []string{"a", "b", "c"} {
		x.start(core.Options{Name: name, Queues: []string{core.DefaultQueue, "q"}, Concurrency: 3, ReservedWorkers: 1})
		x.watch(10*time.Second, time.Second)
	}
}

const tasksPerDay = 600 + 300 + 30 + 20 + 12

// busyHours runs a day's campaigns, deployment and maintenance.
func (x *site) busyHours() {
	const interval = 7 * time.Second
	x.campaign("newsletter", 600, core.Task{})
	x.watch(8*time.Minute, interval)
	x.campaign("reminder", 300, core.Task{})
	x.campaign("sync", 30, core.Task{Group: "provider", GroupRate: core.Rate{Starts: 1, Per: time.Minute}})
	x.watch(12*time.Minute, interval)
	x.run("job run orders")
	x.deploy()
	x.watch(20*time.Minute, interval)

	x.run("maintenance hold --queue q --reason upgrade --until +15m")
	x.campaign("held", 20, core.Task{})
	x.watch(14*time.Minute, interval)
	if metrics := x.get("/metrics"); !strings.Contains(metrics, `belfry_queue_runnable_tasks{queue="q"} 0`) {
		x.t.Error("the tasks of a held queue count as runnable")
	}
	x.watch(2*time.Minute, time.Second)

	x.campaign("export", 12, core.Task{})
	x.watch(25*time.Minute, interval)
}

// campaign enqueues n copies of a task, with IDs that depend only on the name and the day.
func (x *site) campaign(name string, n int, task core.Task) {
	for i := range n {
		task.ID = fmt.Sprint(name, "-", time.Now().Day(), "-", i)
		x.enqueue(1, task)
	}
}

// watch lets d pass, and fails the test on any notice or severe problem.
func (x *site) watch(d, interval time.Duration) {
	x.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		x.wait(min(interval, time.Until(end)))
		if sent := x.sent(); len(sent) > 0 {
			x.t.Fatalf("at %v: %+v", time.Now(), sent)
		}
		if slices.ContainsFunc(x.dashboardProblems(), func(p shownProblem) bool { return p.Severity == health.Severe }) {
			_, diagnosis := x.try("doctor")
			x.t.Fatalf("at %v: %s", time.Now(), diagnosis)
		}
	}
}
