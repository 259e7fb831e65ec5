package redis

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A load is three pods with default settings, some recurring jobs, and clients that enqueue tasks.
// It records what the handlers really run.
type load struct {
	t      *testing.T
	url    string
	admin  *Store
	client *core.Scheduler

	stopClients func()

	mu       sync.Mutex
	accepted []string       // tasks whose Enqueue has succeeded
	tasks    map[string]int // starts of each task
	fires    map[fire]int   // starts of each fire time
}

type fire struct {
	job string
	at  time.Time
}

const (
	loadTask core.Kind[string] = "task"
	loadJob  core.Kind[string] = "job"
)

func startLoad(t *testing.T, url string, replicas int) *load {
	t.Helper()
	l := &load{t: t, url: url, admin: open(t, url), tasks: map[string]int{}, fires: map[fire]int{}}
	awaitInSync(t, l.admin, replicas)
	l.client = l.scheduler("client", l.admin)
	ctx, cancel := context.WithCancel(t.Context())
	var pods sync.WaitGroup
	for i := range 3 {
		pod := l.scheduler(fmt.Sprint("pod-", i), open(t, url))
		l.handle(pod)
		pods.Go(func() { _ = pod.Run(ctx) })
	}
	t.Cleanup(func() { cancel(); pods.Wait() })
	for i := range 10 {
		l.put(fmt.Sprint("tick-", i), core.Every(time.Second))
	}

	enqueuing, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	for i := range 3 {
		clients.Go(func() { l.enqueue(enqueuing, i) })
	}
	l.stopClients = func() { stop(); clients.Wait() }
	t.Cleanup(l.stopClients)
	l.awaitProgress()
	return l
}

func (l *load) scheduler(name string, store *Store) *core.Scheduler {
	s, err := core.New(store, &core.Options{Name: name, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		l.t.Error(err)
	}
	return s
}

func (l *load) handle(pod *core.Scheduler) {
	loadTask.Handle(pod, func(_ context.Context, _ core.Run, id string) error {
		l.record(func() { l.tasks[id]++ })
		<-time.After(20 * time.Millisecond)
		return nil
	})
	loadJob.Handle(pod, func(_ context.Context, run core.Run, id string) error {
		l.record(func() { l.fires[fire{id, run.Fire.UTC()}]++ })
		<-time.After(100 * time.Millisecond)
		return nil
	})
}

func (l *load) record(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *load) holds(condition func() bool) (ok bool) {
	l.record(func() { ok = condition() })
	return ok
}

func (l *load) put(id string, schedule core.Schedule) {
	l.t.Helper()
	job := loadJob.Job(id, id)
	job.Schedule = schedule
	if err := l.client.Put(l.t.Context(), job); err != nil {
		l.t.Fatal(err)
	}
}

// enqueue submits tasks until ctx ends. Like the CLI, it often uses a new connection.
func (l *load) enqueue(ctx context.Context, client int) {
	for round := 0; round < 2000 && ctx.Err() == nil; round++ {
		ctxtime.Sleep(ctx, 50*time.Millisecond)
		store, err := Open(ctx, l.url)
		if err != nil {
			continue
		}
		s := l.scheduler("client", store)
		for i := range 5 {
			id := fmt.Sprint(client, "-", round, "-", i)
			if _, err := loadTask.Enqueue(ctx, s, id, core.Task{ID: id}); err == nil {
				l.record(func() { l.accepted = append(l.accepted, id) })
			}
		}
		_ = store.Close()
	}
}

// awaitProgress waits until new tasks have been accepted, and every job has run a later fire time.
func (l *load) awaitProgress() {
	l.t.Helper()
	since, accepted := time.Now(), 0
	l.record(func() { accepted = len(l.accepted) })
	waitfor.Condition(l.t, "jobs and tasks run", func() bool {
		return l.holds(func() bool {
			jobs := map[string]bool{}
			for f := range l.fires {
				if f.at.After(since) && strings.HasPrefix(f.job, "tick-") {
					jobs[f.job] = true
				}
			}
			return len(jobs) == 10 && len(l.accepted) > accepted+50
		})
	})
}

func (l *load) checkNoRepeats() {
	l.record(func() {
		for f, n := range l.fires {
			if n > 1 {
				l.t.Errorf("%s ran its fire time %v %d times", f.job, f.at, n)
			}
		}
	})
}

// checkNothingLost checks that each accepted task has run once, and that no loss is reported.
func (l *load) checkNothingLost() {
	l.t.Helper()
	l.awaitProgress()
	l.stopClients()
	waitfor.Success(l.t, "all accepted tasks have run", func() (err error) {
		l.record(func() {
			if i := slices.IndexFunc(l.accepted, func(id string) bool { return l.tasks[id] != 1 }); i >= 0 {
				err = fmt.Errorf("task %s has run %d times", l.accepted[i], l.tasks[l.accepted[i]])
			}
		})
		return err
	})
	l.checkNoRepeats()
	if f, reported := findingFor(check(l.t, open(l.t, l.url)), "rollback"); reported {
		l.t.Errorf("a loss is reported: %s", f.Problem)
	}
}

// loseWrites lets the primary work without its replica, and kills it. A job is due before promote
// replaces the primary. The pods must resume by themselves, run that job and report the loss.
func (l *load) loseWrites(primary *proctest.Redis, cutOff, promote func()) {
	l.t.Helper()
	const spacing = 3 * time.Second
	var dues []time.Time // of daily jobs, so that one is due soon after the primary has died
	for due := time.Now().Add(replicaGrace).Truncate(time.Second).UTC(); len(dues) < int(2*waitfor.Limit/spacing); due = due.Add(spacing) {
		dues = append(dues, due)
		l.put(due.Format("daily-150405"), core.Cron(due.Format("5 4 15 * * *"), "UTC"))
	}
	cutOff()
	l.awaitProgress()
	primary.Kill()
	due := dues[slices.IndexFunc(dues, func(due time.Time) bool { return time.Until(due) > 2*time.Second })]
	<-time.After(time.Until(due))
	promote()

	l.awaitProgress()
	waitfor.Condition(l.t, "the job that was due during the outage runs", func() bool {
		return l.holds(func() bool { return l.fires[fire{due.Format("daily-150405"), due}] == 1 })
	})
	l.checkNoRepeats()
	if f, reported := findingFor(check(l.t, open(l.t, l.url)), "rollback"); !reported || !f.Severe {
		l.t.Errorf("the finding about the loss is %+v", f)
	}
}

// cutOff freezes a replica, and closes its connection so that the kernel receives no further writes.
func cutOff(primary, replica *proctest.Redis) {
	replica.Pause()
	primary.Command("CLIENT KILL TYPE replica")
}

func TestRelease_SentinelFailoversUnderLoad(t *testing.T) {
	for name, query := range map[string]string{"planned": "", "planned with confirm": "confirm=replicas:1"} {
		t.Run(name, func(t *testing.T) {
			s := proctest.StartSteadySentinels(t, 2, "--repl-diskless-sync-delay", "0")
			l := startLoad(t, s.URL(query), 2)
			s.Failover()
			waitfor.Condition(t, "the primary has changed", func() bool { return s.Current() != s.Primary.Addr })
			l.checkNothingLost()
		})
	}
	t.Run("primary killed", func(t *testing.T) {
		s := proctest.StartSteadySentinels(t, 2, "--repl-diskless-sync-delay", "0")
		l := startLoad(t, s.URL(""), 2)
		s.Primary.Kill()
		s.Failover()
		l.checkNothingLost()
	})
	t.Run("replica killed", func(t *testing.T) {
		s := proctest.StartSteadySentinels(t, 2, "--repl-diskless-sync-delay", "0")
		l := startLoad(t, s.URL(""), 2)
		s.Replicas[0].Kill()
		l.checkNothingLost()
	})
	t.Run("stale replica promoted", func(t *testing.T) {
		s := proctest.StartSteadySentinels(t, 1, "--repl-diskless-sync-delay", "0")
		l := startLoad(t, s.URL(""), 1)
		l.loseWrites(s.Primary, func() { cutOff(s.Primary, s.Replicas[0]) }, func() {
			s.Replicas[0].Resume()
			s.Failover()
		})
	})
}

func TestRelease_ClusterFailoversUnderLoad(t *testing.T) {
	for name, command := range map[string]string{"planned": "CLUSTER FAILOVER", "forced": "CLUSTER FAILOVER FORCE"} {
		t.Run(name, func(t *testing.T) {
			c := proctest.StartReplicatedCluster(t)
			l := startLoad(t, c.URL(""), 1)
			if got := c.Replicas[0].Command(command); !strings.HasPrefix(got, "+OK") {
				t.Fatalf("%s: %q", command, got)
			}
			c.Promoted(0)
			l.checkNothingLost()
		})
	}
	t.Run("primary killed", func(t *testing.T) {
		c := proctest.StartReplicatedCluster(t)
		l := startLoad(t, c.URL(""), 1)
		c.Primaries[0].Kill()
		c.Promoted(0)
		l.checkNothingLost()
	})
	t.Run("stale replica promoted", func(t *testing.T) {
		c := proctest.StartReplicatedCluster(t)
		l := startLoad(t, c.URL(""), 1)
		l.loseWrites(c.Primaries[0], func() { cutOff(c.Primaries[0], c.Replicas[0]) }, func() {
			c.Replicas[0].Resume()
			c.Promoted(0)
		})
	})
}
