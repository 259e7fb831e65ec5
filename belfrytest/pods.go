package belfrytest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/belfry-io/belfry/core"
)

// pods is the number of pods that serve each queue. There are two so that work can move between
// pods, as it does in production.
const pods = 2

// deploy calls the register function once for each pod, as a program does at startup. Only these
// calls of the function can change the store.
func (c *Cluster) deploy() {
	for i := range pods {
		s, err := c.newPod(c.store, i, nil)
		if err != nil {
			c.t.Fatal(err)
		}
		c.register(s)
	}
}

func (c *Cluster) newPod(store core.Store, i int, queues []string) (*core.Scheduler, error) {
	opts := c.opts
	opts.Name = fmt.Sprintf("pod-%d", i+1)
	if len(opts.Queues) == 0 && len(queues) > 0 {
		opts.Queues = queues
		if !slices.Contains(queues, core.DefaultQueue) { // without Queues, the settings can only name the default queue
			opts.QueueWeights = nil
			opts.QueueLimits = nil
			opts.QueueMaxWaits = nil
		}
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.NewTextHandler(c.t.Output(), nil))
	}
	opts.OnEvent = c.listen
	return core.New(store, &opts)
}

// startPods starts pods for the queues that no running pod serves. A pod reads its list of queues
// only at startup, and restarting a pod would interrupt its runs.
func (c *Cluster) startPods() error {
	queues := c.store.jobQueues()[c.served:]
	if len(queues) == 0 {
		return nil
	}
	c.served += len(queues)
	if len(c.opts.Queues) > 0 && len(c.cancels) > 0 {
		return nil // the running pods already serve the queues in the options
	}
	for range pods {
		// A production pod does not restart after an idle period. The writes of the register
		// function must therefore not restore a deleted job or enqueue a task again.
		store := &podStore{watchedStore: c.store}
		s, err := c.newPod(store, len(c.cancels), queues)
		if err != nil {
			return err
		}
		store.discard.Store(true)
		c.register(s)
		store.discard.Store(false)
		ctx, cancel := context.WithCancel(context.Background())
		c.cancels = append(c.cancels, cancel)
		c.running.Go(func() {
			if err := s.Run(ctx); err != nil && ctx.Err() == nil {
				c.t.Errorf("%v", err)
			}
		})
	}
	return nil
}

// unlistedQueue returns an error if work waits in a queue that the options do not list.
func (c *Cluster) unlistedQueue() error {
	for _, queue := range c.store.jobQueues() {
		if len(c.opts.Queues) == 0 || slices.Contains(c.opts.Queues, queue) {
			continue
		}
		for job, err := range c.Scheduler.Jobs(c.t.Context(), core.JobQuery{Queue: queue, Limit: 1}) {
			return cmp.Or(err, fmt.Errorf("no pod serves the queue %q of %s; add the queue to Options.Queues", queue, job.ID))
		}
	}
	return nil
}

// stopPods stops the pods and waits for them to exit.
func (c *Cluster) stopPods() {
	for _, cancel := range c.cancels {
		cancel()
	}
	c.running.Wait()
	c.cancels, c.served = nil, 0
	if err := c.store.retireSessions(c.t.Context()); err != nil {
		c.t.Error(err)
	}
}

// shutDown stops the pods at the end of the test. It keeps c.control, so that a pending call of WaitTask
// cannot start them again.
func (c *Cluster) shutDown() {
	c.control <- struct{}{}
	c.stopPods()
}
