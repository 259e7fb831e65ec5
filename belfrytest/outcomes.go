package belfrytest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing/synctest"

	"github.com/belfry-io/belfry/core"
)

// Outcomes returns all outcomes of a job so far, ordered by completion time. The result includes
// the runs that were started with [core.Scheduler.RunWith]. Unlike the store, the cluster keeps
// every outcome, even after its job has expired.
func (c *Cluster) Outcomes(job string) []core.Outcome {
	return c.outcomesOf(func(id string) bool { return id == job || strings.HasPrefix(id, job+":run:") })
}

// TaskOutcomes is like [Cluster.Outcomes] for all tasks that were enqueued for a handler. Use it
// for tasks with generated IDs.
func (c *Cluster) TaskOutcomes(handler string) []core.Outcome {
	return c.outcomesOf(func(id string) bool { return strings.HasPrefix(id, core.TaskID(handler, "")) })
}

func (c *Cluster) outcomesOf(selected func(id string) bool) []core.Outcome {
	synctest.Wait() // let the pods deliver pending events
	c.mu.Lock()
	defer c.mu.Unlock()
	var outcomes []core.Outcome
	for i := range c.outcomes {
		if selected(c.outcomes[i].Job) {
			outcomes = append(outcomes, c.outcomes[i])
		}
	}
	slices.SortStableFunc(outcomes, func(a, b core.Outcome) int { return a.Ended.Compare(b.Ended) })
	return outcomes
}

// recordCancellations reads the cancelled runs of a job from the store. A test can cancel a waiting
// run through a Scheduler of its own, whose events the cluster does not receive.
func (c *Cluster) recordCancellations(job string) {
	for o, err := range c.Scheduler.Outcomes(context.Background(), core.OutcomeQuery{Job: job, Kinds: []core.OutcomeKind{core.Cancelled}}) {
		switch {
		case err == nil:
			c.record(&o)
		case !errors.Is(err, core.ErrNotFound):
			c.t.Error(err)
		}
	}
}

// record adds an outcome, unless it is a cancellation that is already recorded.
func (c *Cluster) record(o *core.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o.Kind == core.Cancelled {
		run := core.Trigger{Job: o.Job, Fire: o.Fire.UTC()}
		if c.cancelled[run] {
			return
		}
		c.cancelled[run] = true
	}
	c.outcomes = append(c.outcomes, *o)
}

// listen receives the events of the pods and of the test's client.
func (c *Cluster) listen(e core.Event) {
	c.onEvent(e)
	if c.opts.OnEvent != nil {
		c.opts.OnEvent(e)
	}
}

// onEvent records outcomes, and the error for any job that no pod can run.
func (c *Cluster) onEvent(e core.Event) {
	switch e.Kind { //nolint:exhaustive // other events are not needed here
	case core.EventEnded, core.EventSkipped:
		withoutRun := e.ByRequest && e.Attempt == 0 // a call has removed or skipped the fire time
		if !withoutRun {
			c.record(&e.Outcome)
		}
	case core.EventUnserved:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unserved = e.Err
	}
}
