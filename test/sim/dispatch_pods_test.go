//go:build belfrysim

package sim

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/core"
)

var errCrashed = errors.New("the pod has crashed")

// startPods starts the pods that are down.
func (d *dispatchSim) startPods() {
	for n, p := range d.live {
		if p == nil || !p.serving {
			d.startPod(n)
		}
	}
}

func (d *dispatchSim) startPod(n int) {
	p := &modelPod{
		podConfig: d.pods[n], index: n, serving: true, dead: make(chan struct{}),
		byQueue: map[string]*occupancy{core.DefaultQueue: {}, secondQueue: {}},
		streaks: map[taskClass]failureStreak{}, missed: map[*modelLane]time.Time{},
	}
	store := d.connect(p.name)
	s, err := core.New(store, &core.Options{
		Name: p.name, Concurrency: p.workers, ReservedWorkers: p.reserved, Queues: p.queues, QueueLimits: p.queueLimits,
		SessionTTL: dispatchTTL, OnEvent: func(core.Event) {},
	})
	if err != nil {
		panic(err)
	}
	for _, handler := range p.handlers {
		s.Handle(handler, func(ctx context.Context, run core.Run) error { return d.runTask(ctx, p, &run) })
	}
	s.Handle("job", func(ctx context.Context, run core.Run) error { return d.runJob(ctx, p, &run) })

	ctx, stop := context.WithCancel(d.t.Context())
	stopped := make(chan struct{})
	d.w.life.Go(func() {
		defer close(stopped)
		_ = s.Run(ctx)
	})
	p.drain = func() {
		stop()
		<-stopped
	}
	p.kill = func() {
		_ = store.Close()
		close(p.dead)
		stop()
	}
	d.live[n] = p
	for _, t := range d.open {
		t.waits[n] = taskWait{}
	}
	if d.crashes > 0 && time.Now().Before(d.disturbedUntil) {
		d.disturb(dispatchTTL) // no other pod may have observed the dead session for long enough
	}
	d.disturb(0)
	d.note(nil, "%s starts", p.name)
}

// runTask is the handler of all tasks.
func (d *dispatchSim) runTask(ctx context.Context, p *modelPod, run *core.Run) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case <-p.dead:
		return errCrashed
	default:
	}
	t := d.tasks[run.Job]
	d.note(t.lane, "%s starts attempt %d on %s", t.ID, run.Attempt, p.name)
	d.begin(t, p)
	err := d.work(ctx, p, t.duration)
	switch {
	case errors.Is(err, errCrashed):
	case err != nil:
		if !t.unsure && !t.cancelled && !d.mayHaveExpired(t) {
			d.violate("repeat", t, "was interrupted without a crash: %v", err)
		}
	case t.doomed:
		err = core.Permanent(errors.New("failed for good"))
	case t.failures > 0:
		t.failures--
		err = errWork
	}
	d.note(t.lane, "%s returns %v on %s", t.ID, err, p.name)
	revision, _ := strconv.Atoi(string(run.Payload.Bytes())) // only debounced tasks have a payload
	d.end(t, p, revision, err)
	return err
}

func (d *dispatchSim) work(ctx context.Context, p *modelPod, duration time.Duration) (err error) {
	d.unlocked(func() {
		select {
		case <-p.dead:
			err = errCrashed
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-time.After(duration):
		}
	})
	return err
}
