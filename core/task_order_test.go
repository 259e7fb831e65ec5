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
	"github.com/belfry-io/belfry/core/internal/keyspace"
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

func (c *cluster) clientOf(store core.Store) *core.Scheduler {
	c.t.Helper()
	s, err := core.New(store, nil)
	c.must(err)
	return s
}

func (c *cluster) clientAhead(ahead time.Duration) *core.Scheduler {
	return c.clientOf(&ticketStore{Store: c.store.Connect(), ahead: ahead})
}

func orderedTask(id string) core.Task {
	return core.Task{Handler: "work", ID: id, Group: "g", Ordered: true}
}

func (c *cluster) enqueueFrom(client *core.Scheduler, task core.Task) {
	c.t.Helper()
	_, err := client.Enqueue(c.t.Context(), task)
	c.must(err)
}

// enqueueSkewed enqueues a task for each letter, from a fast and an exact client in turn.
func (c *cluster) enqueueSkewed(ids string, task core.Task) {
	c.t.Helper()
	clients := []*core.Scheduler{c.clientAhead(time.Second), c.clientOf(&ticketStore{Store: c.store.Connect(), lossy: true})}
	for i, id := range ids {
		task.ID = string(id)
		c.enqueueFrom(clients[i%2], task)
	}
}

// expectLetters waits ten seconds, and checks the one-letter IDs of the tasks that have started.
func (c *cluster) expectLetters(want string) {
	c.t.Helper()
	clock.Sleep(c.t.Context(), 10*time.Second)
	var got strings.Builder
	for _, run := range c.ran("") {
		got.WriteString(strings.TrimPrefix(run.Job, "work~"))
	}
	if got.String() != want {
		c.t.Errorf("the tasks started in the order %q, want %q", got.String(), want)
	}
}

func TestTicketsOrderTheTasksOfSkewedClients(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 500 * time.Millisecond, 5 * time.Second} {
		withCluster(t, func(t *testing.T, c *cluster) {
			task := orderedTask("")
			task.At = time.Now().Add(delay)
			c.enqueueSkewed("fedcba", task)
			c.must(c.client().CancelTask(t.Context(), "work~e"))
			task.ID = "e"
			c.enqueue(task)
			c.start(core.Options{}, nil)
			c.expectLetters("fdcbae")
		})
	}
}

func TestTicketsOrderRescheduledAndRetriedTasks(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
		c.enqueueSkewed("dcba", orderedTask(""))
		c.start(core.Options{}, func(context.Context, core.Run) error { return core.Permanent(errors.New("failed")) })
		c.expectLetters("dcba")
		c.stopAll()

		c.enqueueSkewed("zyx", orderedTask(""))
		_, err := c.client().RetryTask(t.Context(), "work~b")
		c.must(err)
		_, err = c.client().ChangeTasks(t.Context(), core.TaskChange{Action: core.RetryTasks, TaskFilter: core.TaskFilter{Group: "g"}})
		c.must(err)
		_, err = c.client().RescheduleTask(t.Context(), "work~y", time.Time{})
		c.must(err)
		c.start(core.Options{}, nil)
		c.expectLetters("dcba" + "zxbdcay")
	})
}

func TestTicketOfAFastClockDelaysNoOtherGroup(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{time.Hour, 400 * 24 * time.Hour} {
		withCluster(t, func(_ *testing.T, c *cluster) {
			c.enqueueFrom(c.clientAhead(ahead), core.Task{Handler: "work", Group: "other", Ordered: true})
			c.enqueueSkewed("dcba", orderedTask(""))
			c.start(core.Options{}, nil)
			c.expectLetters("dcba")
		})
	}
}

func TestTicketsSurviveAnImport(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
		source := newCluster(t)
		source.enqueueSkewed("dcba", orderedTask(""))
		for _, id := range "abcd" {
			status := source.job(work.TaskID(string(id)))
			for result, err := range c.client().PutAll(t.Context(), []core.Job{status.Job}, core.PutOptions{Progress: map[string]core.Progress{status.ID: status.Progress}}) {
				c.must(errors.Join(err, result.Err))
			}
		}
		c.start(core.Options{}, nil)
		c.expectLetters("dcba")
	})
}

func TestTicketsContinueAfterAMigration(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
		source := newCluster(t)
		other := core.Task{Handler: "work", Group: "other", Ordered: true, At: time.Now().Add(2 * time.Hour)}
		source.enqueueFrom(source.clientAhead(time.Hour), other)
		source.enqueueSkewed("dc", orderedTask(""))
		c.start(core.Options{Standby: true}, nil)
		time.Sleep(time.Second)
		c.enqueue(other) // the target has its own clock
		last := source.job("work~c").Progress.Ticket
		_, err := source.client().MigrateTo(t.Context(), c.client(), core.MigrateOptions{})
		c.must(err)
		if next := c.job(c.enqueue(other).Job).Progress.Ticket; !next.After(last) {
			t.Errorf("the ticket %v follows %v", next, last)
		}
		c.expectLetters("dc")
	})
}

func TestTicketedTaskEntersItsLaneWhenAMigrationReleasesIt(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
		target, err := core.New(c.store.Connect(), &core.Options{Standby: true})
		c.must(err)
		c.enqueueFrom(target, orderedTask("a"))
		_, err = newCluster(t).client().MigrateTo(t.Context(), target, core.MigrateOptions{AllowUnserved: true})
		c.must(err)
		recs, err := c.store.Get(t.Context(), core.GetQuery{Keys: []string{"job/work~a"}})
		c.must(err)
		if recs[0].Queue != keyspace.WaitingQueue {
			t.Errorf("the task is in the index queue %q", recs[0].Queue)
		}
	})
}

func TestTicketCostsAtMostTwoWritesUnderContention(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, c *cluster) {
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
			store := &ticketStore{Store: delayedStore{c.store.Connect()}, ahead: time.Duration(i) * time.Second}
			client := c.clientOf(store)
			callers.Go(func() {
				for range 50 {
					before := advance(0)
					task, err := client.Enqueue(t.Context(), orderedTask(""))
					ticket := clock.FromTime(c.job(task.Job).Progress.Ticket)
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
	withCluster(t, func(t *testing.T, c *cluster) {
		round := make([]core.Task, 600)
		for i := range round {
			round[i] = core.Task{Handler: "work", Group: fmt.Sprint("g", i), Ordered: true}
		}
		store := &ticketStore{Store: delayedStore{c.store.Connect()}}
		_, err := c.clientOf(store).EnqueueAll(t.Context(), slices.Repeat(round, 3))
		if writes := store.writes.Load(); err != nil || writes != 3 {
			t.Errorf("three rounds took %d tickets: %v", writes, err)
		}
	})
}

func TestEditedTasksKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	for _, ordered := range []bool{false, true} {
		withCluster(t, func(_ *testing.T, c *cluster) {
			client := c.client()
			for _, id := range "dcba" {
				c.enqueueFrom(client, core.Task{Handler: "work", ID: string(id), Group: "g", Ordered: ordered})
			}
			for _, id := range []string{"work~b", "work~d"} {
				time.Sleep(time.Second)
				job := c.job(id).Job
				job.Timeout = time.Minute
				c.put(job)
			}
			c.start(core.Options{}, nil)
			c.expectLetters("dcba")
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
			withPods(t, 2, handler, func(t *testing.T, c *cluster) {
				client := c.client()
				for _, id := range "cba" {
					c.enqueueFrom(client, core.Task{Handler: "work", ID: string(id), Group: "g", Ordered: ordered, Retry: core.Retry{Delay: time.Hour}})
				}
				c.expectLetters(want[0])
				asked := time.Now()
				trigger, err := client.RetryTask(t.Context(), "work~c")
				c.must(err)
				if _, err := client.RetryTask(t.Context(), "work~c"); !errors.Is(err, core.ErrInvalid) {
					t.Errorf("the repeated call returned %v", err)
				}
				c.expectLetters(want[1])
				runs := c.ran("work~c")
				if last := runs[len(runs)-1]; last.Attempt != 2 || !trigger.Fire.Equal(runs[0].Fire) || last.at.Sub(asked) > time.Second {
					t.Errorf("attempt %d of %v started after %v", last.Attempt, trigger, last.at.Sub(asked))
				}
			})
		}
	}
}
