//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

// labelDebounced holds the task's index in checker.debounced.
const labelDebounced = "debounced"

// A debounceWatch compares the numbered requests for one debounced task with the attempts that
// handlers executed (rule R42). The checker's lock protects it.
type debounceWatch struct {
	job      string
	accepted int               // number of the latest request that succeeded
	started  int               // highest number that an attempt has received
	token    uint64            // fencing token of that attempt
	fires    map[int]time.Time // the trigger that has served each number
}

// debounceTask sends a series of requests for one task, some closer together than its delay.
func (p *user) debounceTask(ctx context.Context) {
	task := p.drawTask()
	task.At = time.Time{}
	task.Deadline = time.Time{}
	task.Ordered = false
	task.AtMostOnce = false
	task.Debounce = time.Duration(1+p.r.IntN(400)) * time.Millisecond
	task.MaxDelay = time.Duration(1+p.r.IntN(3)) * task.Debounce
	task.Retry = core.Retry{Max: 1, Delay: 300 * time.Millisecond}
	watch := p.w.check.newDebounced(&task)

	var latestStart time.Time // zero if a request with an unknown result may have begun a new wait
	for number := 1; number <= 12 && p.w.faulty(); number++ {
		task.Payload = core.JSON(number)
		var got core.Enqueued
		accepted := p.concurrently(ctx, 1, func(ctx context.Context) (err error) {
			got, err = p.c.Enqueue(ctx, task)
			p.w.check.debounceReturned(watch, number, got, err)
			return err
		})
		switch {
		case !accepted:
			latestStart = time.Time{}
		case !got.Replaced:
			latestStart = got.Fire.Add(task.MaxDelay - task.Debounce + time.Millisecond)
		case !latestStart.IsZero() && got.Fire.After(latestStart):
			p.w.fail("debounce", got.Job, "request %d has postponed the task to %s, beyond %s", number, stamp(got.Fire), stamp(latestStart))
		}
		if !p.w.pause(time.Duration(p.r.IntN(1<<p.r.IntN(12))) * time.Millisecond) {
			return
		}
	}
}

// newDebounced registers a task, and gives it its ID and labels.
func (c *checker) newDebounced(task *core.Task) *debounceWatch {
	c.mu.Lock()
	defer c.mu.Unlock()
	index := strconv.Itoa(len(c.debounced))
	task.ID = "debounced-" + index
	task.Labels = map[string]string{"plan": "{}", labelDebounced: index}
	watch := &debounceWatch{job: core.TaskID(task.Handler, task.ID), fires: map[int]time.Time{}}
	c.debounced = append(c.debounced, watch)
	return watch
}

func (c *checker) debounceReturned(watch *debounceWatch, number int, got core.Enqueued, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.w.note(watch.job, "a user sends request %d for %s: %+v, %v", number, watch.job, got, err)
	switch {
	case refused(err), got.Duplicate:
		c.w.fail("debounce", watch.job, "request %d was dropped: %v", number, err)
	case err == nil:
		watch.accepted = number
		c.tot.Debounced++
	}
}

// checkDebouncedStart checks that no request runs as two triggers, and that no later claim has an
// older payload.
func (c *checker) checkDebouncedStart(x *activeRun) {
	run := &x.run
	index, err := strconv.Atoi(run.Labels[labelDebounced])
	if err != nil {
		return
	}
	watch := c.debounced[index]
	number, _ := strconv.Atoi(string(run.Payload.Bytes()))
	if fire, served := watch.fires[number]; served && !fire.Equal(run.Fire) {
		c.w.fail("debounce", run.Job, "request %d runs as %s, but has already run as %s", number, stamp(run.Fire), stamp(fire))
	}
	if number < watch.started && run.Token > watch.token {
		c.w.fail("debounce", run.Job, "request %d runs after request %d", number, watch.started)
	}
	watch.fires[number] = run.Fire
	if number >= watch.started {
		watch.started, watch.token = number, run.Token
	}
}

// unservedDebounce describes a task whose latest request has not run. Such a task may be listed as
// failed instead, because its pods can die before they start the handler. The caller holds the lock.
func (c *checker) unservedDebounce(listed map[string]bool) (job, text string) {
	for _, watch := range c.debounced {
		recent := c.watch(watch.job).state.Recent
		lost := listed[watch.job] && len(recent) > 0 && recent[len(recent)-1].Kind == core.Lost
		if watch.started < watch.accepted && !lost {
			return watch.job, fmt.Sprintf("has run request %d, but not the accepted request %d", watch.started, watch.accepted)
		}
	}
	return "", ""
}
