package notify

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
)

// A busyPod has one worker and a notifier. Its job "tick" fires every five seconds.
type busyPod struct {
	*rig

	broken atomic.Bool // the job fails
}

// withBusyPod runs a test in simulated time, with tasks that each take taskTime.
func withBusyPod(t *testing.T, taskTime time.Duration, test func(*busyPod)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		p := &busyPod{rig: &rig{t: t, store: memory.New(), got: map[string][]Notice{}}}
		var err error
		if p.s, err = core.New(p.store, &core.Options{Concurrency: 1, Drain: -1, Logger: slog.New(slog.DiscardHandler)}); err != nil {
			t.Fatal(err)
		}
		p.n = notifier(t, p.store, p.s, Receiver{URL: "http://all"})
		p.n.client.Transport = p.rig
		p.s.Handle(JobID, p.n.Run)
		p.s.Handle("tick", p.tick)
		p.s.Handle("slow", func(ctx context.Context, _ core.Run) error {
			ctx, cancel := context.WithTimeout(ctx, taskTime)
			defer cancel()
			<-ctx.Done()
			return nil
		})
		tick := core.Job{ID: "tick", Schedule: core.Every(5 * time.Second)}
		if err := errors.Join(p.s.Put(t.Context(), Job()), p.s.Put(t.Context(), tick)); err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- p.s.Run(ctx) }()
		defer func() { cancel(); <-done }()
		time.Sleep(time.Second)
		test(p)
	})
}

func (p *busyPod) tick(context.Context, core.Run) error {
	if p.broken.Load() {
		return errors.New("the database is down")
	}
	return nil
}

func (p *busyPod) enqueue(n int, labels map[string]string) {
	p.t.Helper()
	for range n {
		if _, err := p.s.Enqueue(p.t.Context(), core.Task{Handler: "slow", Labels: labels}); err != nil {
			p.t.Fatal(err)
		}
	}
}

// expectWithin waits for d, and compares the notices of that time with want.
func (p *busyPod) expectWithin(d time.Duration, want ...string) {
	p.t.Helper()
	<-time.After(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	var got []string
	for i := range p.got["all"] {
		got = append(got, p.got["all"][i].Job+" "+p.got["all"][i].Kind)
	}
	clear(p.got)
	if !slices.Equal(got, want) {
		p.t.Errorf("the notices were %q, want %q", got, want)
	}
}

// The job runs one second after each check, so every check finds it ten seconds late.
func TestLateJobIsReportedOnlyForItsFailures(t *testing.T) {
	t.Parallel()
	withBusyPod(t, checkInterval, func(p *busyPod) {
		p.enqueue(30, map[string]string{LabelNotify: off})
		p.expectWithin(2 * time.Minute)
		p.broken.Store(true)
		p.expectWithin(2*checkInterval, "tick failing")
		p.expectWithin(90 * time.Second)
		p.broken.Store(false)
		p.expectWithin(2*checkInterval, "tick recovered")
		p.expectWithin(90 * time.Second)
	})
}

func TestJobBehindAVeryLongTaskIsFailingAndOverdue(t *testing.T) {
	t.Parallel()
	withBusyPod(t, 2*time.Minute, func(p *busyPod) {
		p.broken.Store(true)
		time.Sleep(5 * time.Second)
		p.enqueue(1, nil)
		p.expectWithin(checkInterval, "tick failing")
		p.expectWithin(90*time.Second, "tick overdue")
		p.broken.Store(false)
		p.expectWithin(time.Minute, "tick recovered")
	})
}

func TestHeavy_BacklogIsReportedOnlyWhileItGrows(t *testing.T) {
	t.Parallel()
	withBusyPod(t, 10*time.Second, func(p *busyPod) {
		p.enqueue(3, nil)
		for range 12 { // each task waits for 30 seconds
			p.enqueue(1, nil)
			p.expectWithin(10 * time.Second)
		}
		p.enqueue(200, nil)
		p.expectWithin(40 * time.Minute)

		for range 25 {
			p.enqueue(8, nil)
			<-time.After(time.Minute)
		}
		p.expectWithin(0, "slow~* (queue default) overdue")
		p.expectWithin(10*time.Minute, "slow~* (queue default) recovered")
	})
}
