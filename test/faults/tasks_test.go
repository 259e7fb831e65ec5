package faults_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	client "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

var soakTasks = flag.Int("tasks", 0, "number of tasks in TestSoakTasks")

const (
	taskPods      = 4
	taskProducers = 64
	taskRetention = time.Minute // the shortest retention

	// minRound is the smallest number of tasks in a round. Every pod must receive some of them.
	minRound = 1000

	// leftoverKiB is the memory that Redis may keep after all tasks have expired. It covers hash
	// tables that Redis shrinks lazily, client buffers and the incident log.
	leftoverKiB = 16 << 10

	// leftoverKeys and leftoverEntries cover the bookkeeping of the 64 shards, which the store
	// creates on first use, and the sessions of the pods.
	leftoverKeys    = 4 * 64
	leftoverEntries = 4 * 64
)

// TestRelease_TasksOutliveKills passes tasks through four pods, of which two are killed and one is
// drained. No task may be lost, and only interrupted tasks may run again.
func TestRelease_TasksOutliveKills(t *testing.T) {
	t.Parallel()
	c := startTaskCluster(t, 3*minRound, 5*time.Second)
	c.pass(3)
	c.stopAndCheck()
}

// TestSoakTasks is a long version of TestRelease_TasksOutliveKills, with up to 30 faults. It also
// checks that the store shrinks back after the tasks' retention. Run it with "make soak-tasks".
func TestSoakTasks(t *testing.T) {
	if *soakTasks == 0 {
		t.Skip("this test takes minutes; run it with: make soak-tasks")
	}
	if *soakTasks < minRound {
		t.Fatalf("-tasks: %d is too few; use %d or more", *soakTasks, minRound)
	}
	c := startTaskCluster(t, *soakTasks, 10*time.Second)
	before := c.usage()
	c.pass(min(30, *soakTasks/minRound))
	t.Logf("store before the tasks: %+v; after the last task: %+v", before, c.usage())
	c.checkShrinks(before)
	c.stopAndCheck()
}

// A taskCluster is a Redis server with pods that run the "task" handler of test/faultpod.
type taskCluster struct {
	t      *testing.T
	bin    string
	dir    string
	ttl    time.Duration
	server *proctest.Redis
	store  core.Store
	client *core.Scheduler
	pods   [taskPods]*proctest.Pod
	logs   [taskPods]*podLog // logs of the current pods
	all    []*proctest.Pod   // every process that has started, in the order of ledger.logs
	ledger taskLedger
}

func startTaskCluster(t *testing.T, tasks int, ttl time.Duration) *taskCluster {
	t.Helper()
	c := &taskCluster{t: t, bin: proctest.BuildFaultPod(t), dir: t.TempDir(), ttl: ttl, ledger: taskLedger{tasks: make([]runlog.Run, tasks)}}
	c.server = proctest.StartRedis(t, "--maxmemory-policy", "noeviction")
	store, err := redis.Open(t.Context(), c.server.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	c.store = store
	if c.client, err = core.New(store, nil); err != nil {
		t.Fatal(err)
	}
	for i := range c.pods {
		c.start(i)
	}
	return c
}

// start starts a new process as pod i and waits until it has a session.
func (c *taskCluster) start(i int) {
	c.t.Helper()
	name := fmt.Sprintf("pod-%d", len(c.ledger.logs))
	file, err := os.Create(filepath.Join(c.dir, name+".log"))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { file.Close() })
	c.logs[i] = &podLog{name: name, reader: runlog.NewReader(file)}
	c.ledger.logs = append(c.ledger.logs, c.logs[i])
	c.pods[i] = proctest.StartPod(c.t, c.bin, name, "--backend", c.server.URL(""), "--session-ttl", c.ttl.String(),
		"--evidence", c.dir, "--task-log", file.Name(), "--point", "mid-run", "--least", "1ms", "--most", "20ms")
	c.all = append(c.all, c.pods[i])
	waitfor.Condition(c.t, name+" has a session", func() bool {
		pods, err := c.client.Pods(c.t.Context())
		return err == nil && slices.ContainsFunc(pods, func(p core.Pod) bool { return p.Name == name })
	})
}

// pass submits all tasks in the given number of rounds, and waits until they have run. One pod ends
// and is replaced in each round.
func (c *taskCluster) pass(rounds int) {
	c.t.Helper()
	begun, total := time.Now(), len(c.ledger.tasks)
	for r := range rounds {
		from, to := total*r/rounds, total*(r+1)/rounds
		c.round(r, from, to)
		c.awaitFinished(from) // keeps the backlog short, so that the faults are spread over the whole run
	}
	c.awaitFinished(len(c.ledger.tasks))
	c.t.Logf("%d of %d tasks ran in %v, while %d pods were replaced", c.ledger.finished, len(c.ledger.tasks), time.Since(begun).Round(time.Second), rounds)
	// A handler may have returned just before its pod was killed, so its repeat may still be due.
	c.await("every task has an outcome", c.unfinished)
}

// round submits the tasks numbered from to to-1 and ends one pod meanwhile. Successive rounds kill
// a pod inside a handler, kill a pod at an arbitrary point, and drain a pod.
func (c *taskCluster) round(r, from, to int) {
	c.t.Helper()
	i := r % taskPods
	if r%3 == 0 {
		c.pods[i].Arm()
	}
	if err := c.enqueue(from, (from+to)/2); err != nil {
		c.t.Fatal(err)
	}
	rest := make(chan error, 1)
	go func() { rest <- c.enqueue((from+to)/2, to) }()
	switch r % 3 {
	case 0:
		c.feedUntilDead(c.pods[i])
		c.logs[i].killed = true
	case 1:
		c.pods[i].Kill()
		c.logs[i].killed = true
	default:
		c.pods[i].Interrupt()
		c.pods[i].Exit(0, waitfor.Limit)
	}
	c.start(i)
	if err := <-rest; err != nil {
		c.t.Fatal(err)
	}
}

// feedUntilDead waits until an armed pod has killed itself. It submits additional tasks meanwhile,
// because the other pods may have run all tasks of the round while this pod was stalled.
func (c *taskCluster) feedUntilDead(p *proctest.Pod) {
	c.t.Helper()
	waitfor.Condition(c.t, p.Name+" has killed itself", func() bool {
		if !p.Running() {
			return true
		}
		n := len(c.ledger.tasks)
		c.ledger.tasks = append(c.ledger.tasks, nil)
		if err := c.enqueue(n, n+1); err != nil {
			c.t.Fatal(err)
		}
		return false
	})
	p.Die(waitfor.Limit)
}

// enqueue submits the tasks numbered from to to-1, with one call for each. Every tenth task is due
// a second later.
func (c *taskCluster) enqueue(from, to int) error {
	var (
		wg    sync.WaitGroup
		taken atomic.Int64
		errs  [taskProducers]error
	)
	for i := range errs {
		wg.Go(func() {
			for errs[i] == nil {
				n := from + int(taken.Add(1)) - 1
				if n >= to {
					return
				}
				task := core.Task{ID: strconv.Itoa(n), Handler: "task", Payload: core.JSON(n), Retention: taskRetention}
				if n%10 == 0 {
					task.At = time.Now().Add(time.Second)
				}
				_, errs[i] = c.client.Enqueue(c.t.Context(), task)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs[:]...)
}

// await waits until left returns 0 or less. The limit applies to each decrease of that number,
// because the soak test needs longer in total.
func (c *taskCluster) await(what string, left func() int) {
	c.t.Helper()
	for least := left(); least > 0; {
		<-time.After(250 * time.Millisecond) // left is too expensive to call continuously
		err := waitfor.Poll(c.t.Context(), func() error {
			n := left()
			if n >= least {
				return fmt.Errorf("%d are left", n)
			}
			least = n
			return nil
		})
		if err != nil {
			c.t.Errorf("waiting until %s: no progress: %v", what, err)
			c.stopAndCheck()
			c.t.FailNow()
		}
	}
}

// awaitFinished waits until the handlers of n tasks have returned.
func (c *taskCluster) awaitFinished(n int) {
	c.t.Helper()
	c.await("the tasks have run", func() int {
		c.ledger.follow(c.t)
		return n - c.ledger.finished
	})
}

// unfinished returns the number of tasks that the store lists as unfinished. It reads only the
// tasks for which no pod has logged a stored success.
func (c *taskCluster) unfinished() int {
	c.t.Helper()
	c.ledger.follow(c.t)
	left := 0
	for n, run := range c.ledger.tasks {
		if run.Stored() {
			continue
		}
		switch js, err := c.client.Job(c.t.Context(), core.TaskID("task", strconv.Itoa(n))); {
		case errors.Is(err, core.ErrNotFound): // the task has expired
		case err != nil:
			c.t.Fatal(err)
		case js.Counts.Pending > 0 || !js.Finished:
			left++
		case js.Counts.Succeeded != 1:
			c.t.Fatalf("task %d has finished without exactly one success: %+v", n, js.Counts)
		}
	}
	return left
}

// stopAndCheck drains the pods and checks their logs.
func (c *taskCluster) stopAndCheck() {
	c.t.Helper()
	for _, p := range c.pods {
		p.Interrupt()
	}
	for _, p := range c.pods {
		p.Exit(0, waitfor.Limit)
	}
	c.ledger.follow(c.t)
	for i, p := range c.all {
		c.ledger.logs[i].lost = lostSessions(p)
		if n := len(c.ledger.logs[i].lost); n > 0 {
			timing.Reportf(c.t, "%s lost %d sessions, ABOVE the target of 0", p.Name, n)
		}
	}
	v := c.ledger.check()
	c.t.Logf("%d executions were repeats; each interrupted attempt had started at most %v before its pod was killed", v.repeated, v.oldest.Round(time.Millisecond))
	c.t.Logf("%d tasks were taken over before they had started", v.unstarted)
	if v.repeated == 0 {
		c.t.Error("no task ran again, although a pod was killed inside a handler")
	}
	for i, problem := range v.problems {
		if i == 20 {
			c.t.Errorf("and %d more problems", len(v.problems)-i)
			break
		}
		c.t.Error(problem)
	}
}

// storeUsage is the size of the Redis data set.
type storeUsage struct {
	Keys      int
	Entries   int // fields of all hashes and members of all sorted sets, except for incidents
	Incidents int // the store keeps the latest 10,000
	UsedKiB   int // used_memory
}

func (c *taskCluster) usage() storeUsage {
	c.t.Helper()
	r := client.NewClient(&client.Options{Addr: c.server.Addr, DisableIdentity: true, Protocol: 2})
	defer r.Close()
	u, err := readUsage(c.t.Context(), r)
	if err != nil {
		c.t.Fatal(err)
	}
	return u
}

func readUsage(ctx context.Context, r *client.Client) (storeUsage, error) {
	var u storeUsage
	keys, err := r.Keys(ctx, "*").Result()
	if err != nil {
		return u, err
	}
	for _, key := range keys {
		var n int64
		switch kind := r.Type(ctx, key); kind.Val() {
		case "hash":
			n, err = r.HLen(ctx, key).Result()
		case "zset":
			n, err = r.ZCard(ctx, key).Result()
		default:
			err = kind.Err()
		}
		if err != nil {
			return u, err
		}
		if key == "belfry:{meta}:incidents" {
			u.Incidents = int(n)
		} else {
			u.Entries += int(n)
		}
	}
	info := r.InfoMap(ctx, "memory")
	used, err := strconv.Atoi(info.Item("Memory", "used_memory"))
	u.Keys, u.UsedKiB = len(keys), used>>10
	return u, errors.Join(info.Err(), err)
}

// checkShrinks waits for the tasks to expire. It then compares the store with its size before the
// first task.
func (c *taskCluster) checkShrinks(before storeUsage) {
	c.t.Helper()
	begun := time.Now()
	c.await("the store's entries have expired", func() int { return c.usage().Entries - before.Entries - leftoverEntries })
	c.await("the last tasks have expired", func() int {
		left, err := c.store.List(c.t.Context(), core.ListQuery{Prefix: "job/", Limit: 1000})
		if err != nil {
			c.t.Fatal(err)
		}
		return len(left)
	})
	after := c.usage()
	c.t.Logf("store %v after the last task: %+v", time.Since(begun).Round(time.Second), after)
	if after.Keys > before.Keys+leftoverKeys || after.UsedKiB > before.UsedKiB+leftoverKiB {
		c.t.Errorf("the store has not shrunk back to %+v", before)
	}
}
