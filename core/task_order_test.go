package core_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/internal/clock"
	"github.com/belfry-io/belfry/core/internal/clustertest"
	"github.com/belfry-io/belfry/core/internal/keyspace"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
)

// A ticketStore shifts the time that its client sees, and counts the writes of the ticket record.
type ticketStore struct {
	core.Store

	ahead  time.Duration
	lossy  bool // every other reply to such a write is lost
	writes atomic.Int64
}

func (s *ticketStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	applied, err := s.Store.Apply(ctx, ops)
	applied.Now = applied.Now.Add(s.ahead)
	for i := range applied.Results {
		if ops[i].Old.Key == keyspace.TicketKey && s.writes.Add(1)%2 == 1 && s.lossy {
			applied.Results[i] = core.Result{Err: core.ErrUncertain}
		}
	}
	return applied, err
}

func clientOf(c *clustertest.Cluster, store core.Store) *core.Scheduler {
	c.T.Helper()
	s, err := core.New(store, nil)
	c.Must(err)
	return s
}

func clientAhead(c *clustertest.Cluster, ahead time.Duration) *core.Scheduler {
	return clientOf(c, &ticketStore{Store: c.Store.Connect(), ahead: ahead})
}

func orderedTask(id string) core.Task {
	return core.Task{Handler: "work", ID: id, Group: "g", Ordered: true}
}

func enqueueFrom(c *clustertest.Cluster, client *core.Scheduler, task core.Task) {
	c.T.Helper()
	_, err := client.Enqueue(c.T.Context(), task)
	c.Must(err)
}

// enqueueSkewed enqueues a task for each letter, from a fast and an exact client in turn.
func enqueueSkewed(c *clustertest.Cluster, ids string, task core.Task) {
	c.T.Helper()
	clients := []*core.Scheduler{clientAhead(c, time.Second), clientOf(c, &ticketStore{Store: c.Store.Connect(), lossy: true})}
	for i, id := range ids {
		task.ID = string(id)
		enqueueFrom(c, clients[i%2], task)
	}
}

// expectLetters waits ten seconds, and checks the one-letter IDs of the tasks that have started.
func expectLetters(c *clustertest.Cluster, want string) {
	c.T.Helper()
	ctxtime.Sleep(c.T.Context(), 10*time.Second)
	var got strings.Builder
	for _, run := range c.Ran("") {
		got.WriteString(strings.TrimPrefix(run.Job, "work~"))
	}
	if got.String() != want {
		c.T.Errorf("the tasks started in the order %q, want %q", got.String(), want)
	}
}

func TestTicketsOrderTheTasksOfSkewedClients(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 500 * time.Millisecond, 5 * time.Second} {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			task := orderedTask("")
			task.At = time.Now().Add(delay)
			enqueueSkewed(c, "fedcba", task)
			c.Must(c.Client().CancelTask(t.Context(), "work~e"))
			task.ID = "e"
			c.Enqueue(task)
			c.Start(core.Options{}, nil)
			expectLetters(c, "fdcbae")
		})
	}
}

func TestTicketsOrderRescheduledAndRetriedTasks(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		enqueueSkewed(c, "dcba", orderedTask(""))
		c.Start(core.Options{}, func(context.Context, core.Run) error { return core.Permanent(errors.New("failed")) })
		expectLetters(c, "dcba")
		c.StopAll()

		enqueueSkewed(c, "zyx", orderedTask(""))
		_, err := c.Client().RetryTask(t.Context(), "work~b")
		c.Must(err)
		_, err = c.Client().ChangeTasks(t.Context(), core.TaskChange{Action: core.RetryTasks, Group: "g"})
		c.Must(err)
		_, err = c.Client().RescheduleTask(t.Context(), "work~y", time.Time{})
		c.Must(err)
		c.Start(core.Options{}, nil)
		expectLetters(c, "dcba"+"zxbdcay")
	})
}

func TestTicketOfAFastClockDelaysNoOtherGroup(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{time.Hour, 400 * 24 * time.Hour} {
		clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
			enqueueFrom(c, clientAhead(c, ahead), core.Task{Handler: "work", Group: "other", Ordered: true})
			enqueueSkewed(c, "dcba", orderedTask(""))
			c.Start(core.Options{}, nil)
			expectLetters(c, "dcba")
		})
	}
}

func TestTicketsSurviveAnImport(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		source := clustertest.New(t)
		enqueueSkewed(source, "dcba", orderedTask(""))
		for _, id := range "abcd" {
			status := source.Job(clustertest.Work.TaskID(string(id)))
			for result, err := range c.Client().PutAll(t.Context(), []core.Job{status.Job}, core.PutOptions{Progress: map[string]core.Progress{status.ID: status.Progress}}) {
				c.Must(errors.Join(err, result.Err))
			}
		}
		c.Start(core.Options{}, nil)
		expectLetters(c, "dcba")
	})
}

func TestTicketsContinueAfterAMigration(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		source := clustertest.New(t)
		other := core.Task{Handler: "work", Group: "other", Ordered: true, At: time.Now().Add(2 * time.Hour)}
		enqueueFrom(source, clientAhead(source, time.Hour), other)
		enqueueSkewed(source, "dc", orderedTask(""))
		c.Start(core.Options{Standby: true}, nil)
		time.Sleep(time.Second)
		c.Enqueue(other) // the target has its own clock
		last := source.Job("work~c").Progress.Ticket
		_, err := source.Client().Internals().Transfer.MigrateTo(t.Context(), c.Client().Internals().Transfer, core.MigrateOptions{})
		c.Must(err)
		if next := c.Job(c.Enqueue(other).Job).Progress.Ticket; !next.After(last) {
			t.Errorf("the ticket %v follows %v", next, last)
		}
		expectLetters(c, "dc")
	})
}

func TestTicketedTaskEntersItsLaneWhenAMigrationReleasesIt(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		target, err := core.New(c.Store.Connect(), &core.Options{Standby: true})
		c.Must(err)
		enqueueFrom(c, target, orderedTask("a"))
		_, err = clustertest.New(t).Client().Internals().Transfer.MigrateTo(t.Context(), target.Internals().Transfer, core.MigrateOptions{AllowUnserved: true})
		c.Must(err)
		recs, err := c.Store.Get(t.Context(), core.GetQuery{Keys: []string{"job/work~a"}})
		c.Must(err)
		if recs[0].Queue != keyspace.WaitingQueue {
			t.Errorf("the task is in the index queue %q", recs[0].Queue)
		}
	})
}

func TestTicketCostsAtMostTwoWritesUnderContention(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		var mu sync.Mutex
		var latest clock.Micros // of the calls that have returned
		advance := func(ticket clock.Micros) clock.Micros {
			mu.Lock()
			defer mu.Unlock()
			latest = max(latest, ticket)
			return latest
		}
		var callers sync.WaitGroup
		for i := range 8 {
			store := &ticketStore{Store: delayedStore(c.Store.Connect()), ahead: time.Duration(i) * time.Second}
			client := clientOf(c, store)
			callers.Go(func() {
				for range 50 {
					before := advance(0)
					task, err := client.Enqueue(t.Context(), orderedTask(""))
					ticket := clock.FromTime(c.Job(task.Job).Progress.Ticket)
					if writes := store.writes.Swap(0); err != nil || ticket <= before || writes > 2 {
						t.Errorf("got the ticket %d after %d with %d writes: %v", ticket, before, writes, err)
					}
					advance(ticket)
				}
			})
		}
		callers.Wait()
	})
}

func TestTicketIsSharedByARoundOfEnqueueAll(t *testing.T) {
	t.Parallel()
	clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
		round := make([]core.Task, 600)
		for i := range round {
			round[i] = core.Task{Handler: "work", Group: fmt.Sprint("g", i), Ordered: true}
		}
		store := &ticketStore{Store: delayedStore(c.Store.Connect())}
		_, err := clientOf(c, store).EnqueueAll(t.Context(), slices.Repeat(round, 3))
		if writes := store.writes.Load(); err != nil || writes != 3 {
			t.Errorf("three rounds took %d tickets: %v", writes, err)
		}
	})
}

func TestEditedTasksKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	for _, ordered := range []bool{false, true} {
		clustertest.WithCluster(t, func(_ *testing.T, c *clustertest.Cluster) {
			client := c.Client()
			for _, id := range "dcba" {
				enqueueFrom(c, client, core.Task{Handler: "work", ID: string(id), Group: "g", Ordered: ordered})
			}
			for _, id := range []string{"work~b", "work~d"} {
				time.Sleep(time.Second)
				job := c.Job(id).Job
				job.Timeout = time.Minute
				c.Put(job)
			}
			c.Start(core.Options{}, nil)
			expectLetters(c, "dcba")
		})
	}
}

func TestRetryTaskStartsAWaitingAttemptNow(t *testing.T) {
	t.Parallel()
	for _, result := range []error{errors.New("failed"), core.Snooze(time.Hour)} {
		for ordered, want := range map[bool][2]string{true: {"c", "ccba"}, false: {"cba", "cbac"}} {
			handler := func(_ context.Context, run core.Run) error {
				if run.Job == "work~c" && run.Attempt == 1 {
					return result
				}
				return nil
			}
			clustertest.WithPods(t, 2, handler, func(t *testing.T, c *clustertest.Cluster) {
				client := c.Client()
				for _, id := range "cba" {
					enqueueFrom(c, client, core.Task{Handler: "work", ID: string(id), Group: "g", Ordered: ordered, Retry: core.Retry{Delay: time.Hour}})
				}
				expectLetters(c, want[0])
				asked := time.Now()
				trigger, err := client.RetryTask(t.Context(), "work~c")
				c.Must(err)
				if _, err := client.RetryTask(t.Context(), "work~c"); !errors.Is(err, core.ErrInvalid) {
					t.Errorf("the repeated call returned %v", err)
				}
				expectLetters(c, want[1])
				runs := c.Ran("work~c")
				if last := runs[len(runs)-1]; last.Attempt != 2 || !trigger.Fire.Equal(runs[0].Fire) || last.At.Sub(asked) > time.Second {
					t.Errorf("attempt %d of %v started after %v", last.Attempt, trigger, last.At.Sub(asked))
				}
			})
		}
	}
}

// The groups of a large batch share each ticket, so the last ones get it after the start time has passed.
func TestHeavy_OrderSurvivesAStartTimeThatPassesDuringTheBatch(t *testing.T) {
	t.Parallel()
	const groups = 600
	for delay := 70 * time.Millisecond; delay <= 130*time.Millisecond; delay += 20 * time.Millisecond {
		clustertest.WithCluster(t, func(t *testing.T, c *clustertest.Cluster) {
			var tasks []core.Task
			at := time.Now().Add(delay)
			for i := range 2 * groups {
				group := fmt.Sprint("g", i%groups)
				tasks = append(tasks, core.Task{Handler: "work", ID: fmt.Sprint(group, "-", i/groups), Group: group, Ordered: true, At: at})
			}
			_, err := clientOf(c, clustertest.Distant(c.Store.Connect())).EnqueueAll(t.Context(), tasks)
			c.Must(err)
			c.Start(core.Options{}, nil)
			ctxtime.Sleep(t.Context(), 5*time.Second)

			started := map[string]bool{}
			for _, run := range c.Ran("") {
				if group, second := strings.CutSuffix(run.Job, "-1"); second && !started[group+"-0"] {
					t.Fatalf("with a delay of %v, %s has passed its predecessor", delay, run.Job)
				}
				started[run.Job] = true
			}
			if len(started) != len(tasks) {
				t.Errorf("%d of %d tasks have started", len(started), len(tasks))
			}
		})
	}
}
