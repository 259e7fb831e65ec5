//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A taskWatch compares the calls for one task with the attempts that handlers executed. The
// checker's lock protects the fields that change.
type taskWatch struct {
	core.Task

	job      string // job ID; empty until it is known
	calls    int    // number of Enqueue calls
	accepted bool   // an Enqueue call succeeded
	payload  string // payload of the Enqueue call that created the task, once it is known
	triggers int    // number of calls that may have created a trigger
	cancels  int    // number of calls that may have cancelled the task

	fire      time.Time // fire time from the latest accepted reschedule or retry
	cancelled bool
	lastToken uint64 // highest fencing token when the task was cancelled

	attempts []*activeRun
	taken    map[int64]int // number of takeovers, by fire time in Unix microseconds
	ended    time.Time     // when the latest outcome was committed
	failed   bool          // the latest outcome is a failure, and no retry has followed
	parked   bool          // the record is in a line
	removed  bool          // a commit has removed the record
}

// newTask registers a task that is about to be enqueued.
func (c *checker) newTask(task core.Task) *taskWatch {
	c.mu.Lock()
	defer c.mu.Unlock()
	task.Labels = map[string]string{"plan": "{}", labelTask: strconv.Itoa(len(c.tasks))}
	t := &taskWatch{Task: task, triggers: 1, taken: map[int64]int{}}
	c.tasks = append(c.tasks, t)
	return t
}

// taskOf returns the task with the given labels, or nil if the labels belong to another job.
func (c *checker) taskOf(labels map[string]string) *taskWatch {
	i, err := strconv.Atoi(labels[labelTask])
	if err != nil {
		return nil
	}
	return c.tasks[i]
}

// newPayload returns the payload for an Enqueue call.
func (c *checker) newPayload(t *taskWatch) core.Payload {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.calls++
	return core.Bytes(fmt.Append(nil, t.Labels[labelTask], "-", t.calls))
}

// soleCall reports whether the task was enqueued by one call. Otherwise a call that timed out may
// still be in flight.
func (c *checker) soleCall(t *taskWatch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return t.calls == 1
}

func (c *checker) hasFailed(t *taskWatch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return t.failed
}

func (c *checker) isParked(t *taskWatch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return t.parked
}

// enqueued records and checks the result of an Enqueue call.
func (c *checker) enqueued(t *taskWatch, payload string, e core.Enqueued, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.w.note(e.Job, "a user enqueues %s for %s: %+v, %v", payload, stamp(t.At), e, err)
	switch {
	case refused(err):
		c.w.fail("enqueue", t.job, "%v", err)
	case err != nil:
		return
	case e.Fire.Before(t.At):
		c.w.fail("task early", e.Job, "the task for %v fires at %v", t.At, e.Fire)
	case e.Duplicate && t.calls == 1:
		c.w.fail("duplicate", e.Job, "the only call for the task reports a duplicate")
	case !e.Duplicate:
		c.checkPayload(t, e.Job, payload)
	}
	if !t.accepted {
		t.job, t.accepted = e.Job, true
		c.tot.Tasks++
	}
}

// checkPayload checks that only one of the calls for a task has created it.
func (c *checker) checkPayload(t *taskWatch, job, payload string) {
	if t.payload != "" && t.payload != payload && !c.w.Weak {
		c.w.fail("duplicate", job, "the task was created with the payloads %s and %s", t.payload, payload)
	}
	t.payload = payload
}

// change returns a function that makes a call and records its result. verb is "cancel",
// "reschedule" or "retry".
func (c *checker) change(t *taskWatch, verb string, call taskChange) func(context.Context) error {
	count := &t.triggers
	if verb == "cancel" {
		count = &t.cancels
	}
	return func(ctx context.Context) error {
		c.mu.Lock()
		*count++
		c.mu.Unlock()
		trigger, err := call(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.w.note(t.job, "a user tries to %s %s: %s, %v", verb, t.job, stamp(trigger.Fire), err)
		switch {
		case refused(err):
			*count--
		case err != nil:
		case verb == "cancel":
			t.cancelled, t.lastToken = true, c.watch(t.job).token
		case trigger.Fire.After(t.fire):
			t.fire = trigger.Fire
		}
		return err
	}
}

// checkTaskStart checks that a task starts only when its calls and its earlier attempts allow it.
func (c *checker) checkTaskStart(x *activeRun) {
	run, t := &x.run, c.taskOf(x.run.Labels)
	if t == nil {
		return
	}
	earlier := t.attempts
	t.attempts = append(t.attempts, x)
	c.checkPayload(t, run.Job, string(run.Payload.Bytes()))
	switch {
	case run.Fire.Before(t.fire), t.triggers == 1 && run.Fire.Before(t.At):
		c.w.fail("task early", run.Job, "%s starts, but the task was enqueued for %s and moved to %s", run.Trigger, stamp(t.At), stamp(t.fire))
	case !t.Deadline.IsZero() && time.Now().After(t.Deadline.Add(c.w.tolerance())) && x.pod.conn.trusts():
		c.w.fail("deadline", run.Job, "%s attempt %d starts after the deadline %s", run.Trigger, run.Attempt, stamp(t.Deadline))
	case t.cancelled && run.Token > t.lastToken:
		c.w.fail("task cancelled", run.Job, "%s attempt %d was claimed after the task was cancelled", run.Trigger, run.Attempt)
	case c.w.Weak:
		return
	}
	fires := map[int64]bool{run.Fire.UnixMicro(): true}
	for _, o := range earlier {
		fires[o.run.Fire.UnixMicro()] = true
		same, interrupted := o.run.Fire.Equal(run.Fire), o.taken || o.cause != nil
		if !interrupted && (o.result == resultSucceeded || same && o.result == resultPermanent) || same && t.AtMostOnce && o.result != resultSnoozed {
			c.w.fail("task repeated", run.Job, "%s attempt %d starts after %s attempt %d, whose result was %q", run.Trigger, run.Attempt, o.run.Trigger, o.run.Attempt, o.result)
		}
	}
	if len(fires) > t.triggers {
		c.w.fail("task repeated", run.Job, "%d triggers have started for %d calls", len(fires), t.triggers)
	}
}

// attempt returns the attempt with the given fencing token, or nil if its handler did not start.
func (t *taskWatch) attempt(token uint64) *activeRun {
	if i := slices.IndexFunc(t.attempts, func(x *activeRun) bool { return x.run.Token == token }); i >= 0 {
		return t.attempts[i]
	}
	return nil
}

// taskTaken records that a task's claim was taken over or given up. It checks that a graceful
// shutdown does not count as a takeover (rule R9).
func (s *transition) taskTaken(r *core.SimRun) {
	t := s.c.taskOf(s.j.policies[r.Token].Labels)
	if t == nil {
		return
	}
	t.taken[r.Fire.UnixMicro()]++
	x := t.attempt(r.Token)
	if x == nil {
		return
	}
	x.taken = true
	if errors.Is(x.cause, core.ErrDrained) && x.result == resultFailed && x.pod.conn == s.conn && s.conn.trusts() && !t.AtMostOnce && t.cancels == 0 && !s.c.w.Weak {
		s.fail("uncounted", "%v attempt %d was stopped by a graceful shutdown, but counts as a takeover", r.Fire, r.Attempt)
	}
}

// maxTakeovers is the documented number of times that a run is repeated after its pod has died.
const maxTakeovers = 5

// checkTask checks that a task fails only when it has used up its retries or takeovers (rule R9).
func (s *transition) checkTask() {
	t := s.c.taskOf(s.j.job.Labels)
	if t == nil {
		return
	}
	if t.parked = s.now.Queue == "~waiting"; t.parked {
		s.c.tot.Parked++
	}
	t.job, t.removed, t.failed = s.j.id, false, endedInFailure(&s.new)
	for i := range s.ends {
		o := &s.ends[i]
		if t.ended = s.at; o.Kind == core.SkippedMisfire && !t.AtMostOnce && s.new.Cursor.IsZero() && len(s.new.Runs) == 0 { // a reschedule sets a new cursor
			s.fail("task lost", "%v is skipped, but the task must run at least once", o.Fire)
		}
		if o.Kind == core.TimedOut {
			s.checkExpiry(t, o)
		}
		if r := find(s.old.Runs, o.Fire); r == nil || r.Retired || t.cancels > 0 || s.c.w.Weak {
			continue
		}
		if n := t.taken[o.Fire.UnixMicro()]; o.Kind == core.Lost && !t.AtMostOnce && n <= maxTakeovers && (t.Deadline.IsZero() || o.Ended.Before(t.Deadline)) {
			s.fail("uncounted", "%v is lost after %d takeovers", o.Fire, n)
		}
		if n := t.count(o.Fire, resultFailed); o.Kind == core.Failed && n <= t.Retry.Max && t.count(o.Fire, resultPermanent) == 0 && !t.nearDeadline(o.Ended) {
			s.fail("uncounted", "%v has failed after %d failed attempts, but it has %d retries", o.Fire, n, t.Retry.Max)
		}
	}
}

// longestDelay is the longest delay before another attempt of a simulated task.
const longestDelay = 2 * time.Second

// nearDeadline reports whether the deadline may leave no time for an attempt after the given time.
func (t *taskWatch) nearDeadline(at time.Time) bool {
	return !t.Deadline.IsZero() && !at.Add(longestDelay).Before(t.Deadline)
}

// checkExpiry checks that only its deadline ends a task, which has no timeout (rule R41).
func (s *transition) checkExpiry(t *taskWatch, o *core.Outcome) {
	s.c.tot.Expired++
	waited := o.Started.IsZero()
	if !t.nearDeadline(o.Ended) || waited && o.Ended.Before(t.Deadline) {
		s.fail("deadline", "%v timed out at %s, but its deadline is %s", o.Fire, stamp(o.Ended), stamp(t.Deadline))
	}
}

// endedInFailure reports whether a task has no run left and its latest outcome is a failure.
func endedInFailure(st *core.SimState) bool {
	n := len(st.Recent)
	return len(st.Runs) == 0 && n > 0 && slices.Contains([]core.OutcomeKind{core.Failed, core.Lost, core.TimedOut}, st.Recent[n-1].Kind)
}

// count returns the number of attempts of a trigger that had the given result.
func (t *taskWatch) count(fire time.Time, r result) int {
	n := 0
	for _, x := range t.attempts {
		if x.run.Fire.Equal(fire) && x.result == r {
			n++
		}
	}
	return n
}

// checkTaskRemoved checks that a task's record is kept for its retention.
func (s *transition) checkTaskRemoved() {
	t := s.c.taskOf(s.j.job.Labels)
	if t == nil {
		return
	}
	t.removed = true
	keep := t.Retention
	if t.failed {
		keep = failedRetention
	}
	end := time.Time{}
	if n := len(s.old.Recent); n > 0 {
		end = s.old.Recent[n-1].Ended
	}
	if t.cancels == 0 && (t.ended.IsZero() || s.at.Add(s.c.w.tolerance()).Before(end.Add(keep))) {
		s.fail("retention", "the task ended at %v and is removed at %v, but must be kept for %v", end, s.at, keep)
	}
}

// failedRetention is the documented minimum retention of a failed task.
const failedRetention = 7 * 24 * time.Hour

// unsettledTask returns a description of a task that has neither succeeded nor been listed as
// failed, or of a task that is wrongly listed. It returns an empty text if there is none.
func (c *checker) unsettledTask(listed map[string]bool) (job, text string) {
	stored := c.w.states()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.tasks {
		st, exists := stored[t.job]
		succeeded := slices.ContainsFunc(t.attempts, func(x *activeRun) bool { return x.result == resultSucceeded })
		switch {
		case t.cancels > 0, !t.accepted && !exists:
		case !exists && !t.removed && c.w.Weak: // a rollback has lost the record
		case len(st.Runs) > 0:
			return t.job, "still has a pending run"
		case listed[t.job] && !t.failed && !c.w.Weak:
			return t.job, "is listed by FailedTasks, but has not failed"
		case t.failed && exists && !listed[t.job] && !c.w.Weak:
			return t.job, "has failed, but is not listed by FailedTasks"
		case !succeeded && !listed[t.job] && (!t.failed || exists):
			return t.job, "has not succeeded and is not listed by FailedTasks"
		case t.failed && t.nearDeadline(t.ended): // the deadline has ended its latest trigger
		case !t.fire.IsZero() && t.taken[t.fire.UnixMicro()] == 0 && !slices.ContainsFunc(t.attempts, func(x *activeRun) bool { return x.run.Fire.Equal(t.fire) }):
			return t.job, "has not run the trigger of " + stamp(t.fire)
		}
	}
	return c.unservedDebounce(listed)
}

// verifyTasks gives the tasks three minutes to finish.
func (w *world) verifyTasks(ctx context.Context, c *core.Scheduler) {
	for waited := 0; w.pause(3 * time.Second); waited += 3 {
		listed := map[string]bool{}
		for status, err := range c.FailedTasks(ctx) {
			if err != nil {
				w.fail("failed tasks", "", "%v", err)
			}
			listed[status.ID] = true
		}
		job, text := w.check.unsettledTask(listed)
		if text == "" {
			return
		}
		if waited >= 180 {
			w.fail("task lost", job, "%s %s", job, text)
		}
	}
}

// verifyExpiry checks that the tasks leave the store after their retention. Pods look for expired
// failed tasks once a minute.
func (w *world) verifyExpiry() {
	if !w.pause(taskRetention + 15*time.Second) {
		return
	}
	stored := w.states()
	c := w.check
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(stored)) {
		if t := c.taskOf(c.watch(id).job.Labels); t != nil && (!t.failed || time.Since(t.ended) > failedRetention) {
			w.fail("retention", id, "the task ended at %v and is still stored", t.ended)
		}
	}
}
