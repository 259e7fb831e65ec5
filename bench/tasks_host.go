package bench

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/belfry-io/belfry/core"
)

// TaskArgs is the payload of a task in [RunTasks]. Every scheduler stores it as JSON.
type TaskArgs struct {
	Number    uint32 `json:"n"`
	Submitted int64  `json:"at"` // Unix nanoseconds

	Length time.Duration `json:"length,omitempty"` // how long the handler runs
}

// A SubmitTask function stores one task and returns after the store has accepted it. The task is
// due at the given time, or immediately if the time is zero.
type SubmitTask func(ctx context.Context, args TaskArgs, at time.Time) error

// HandleTask sleeps for args.Length and records the execution of a task. A third-party scheduler
// must call HandleTask at the start of every execution in [RunTasks].
func (p *PeerPod) HandleTask(args TaskArgs) { p.pod.handleTask(args) }

// SubmitWith sets the function with which [RunTasks] submits tasks to a third-party scheduler. Call
// SubmitWith before the ready callback.
func (p *PeerPod) SubmitWith(submit SubmitTask) { p.pod.submit = submit }

func (p *pod) handleTask(args TaskArgs) {
	start := time.Now().UnixNano()
	end := start
	if args.Length > 0 {
		time.Sleep(args.Length)
		end = time.Now().UnixNano()
	}
	p.recorder.add(record{job: args.Number, fire: args.Submitted, start: start, end: end})
}

// serveTasks makes a belfry pod submit and run the tasks of the given queue.
func (p *pod) serveTasks(s *core.Scheduler, queue string, spec taskLoadSpec) {
	s.Handle(handlerName, func(ctx context.Context, run core.Run) error {
		var args TaskArgs
		if err := run.Payload.Decode(&args); err != nil {
			return err
		}
		p.handleTask(args)
		return wait(ctx, spec.handler)
	})
	taskOf := func(args TaskArgs, at time.Time) core.Task {
		task := core.Task{Handler: handlerName, Queue: queue, Payload: core.JSON(args), At: at, Retention: spec.retention}
		spec.groups.assign(&task, int(args.Number))
		return task
	}
	p.submit = func(ctx context.Context, args TaskArgs, at time.Time) error {
		_, err := s.Enqueue(ctx, taskOf(args, at))
		return err
	}
	p.submitBatch = func(ctx context.Context, from, to int, length time.Duration) error {
		tasks := make([]core.Task, to-from)
		for i := range tasks {
			args := TaskArgs{Number: uint32(from + i), Submitted: time.Now().UnixNano(), Length: length}
			tasks[i] = taskOf(args, time.Time{})
		}
		_, err := s.EnqueueAll(ctx, tasks)
		return err
	}
}

// submitBatches is like submitAll, with one producer that submits a batch at a time.
func (p *pod) submitBatches(ctx context.Context, phase taskPhase) (span, error) {
	begun := time.Now()
	for from := phase.From; from < phase.To && time.Since(begun) < phase.Within; from += phase.Batch {
		to := min(from+phase.Batch, phase.To)
		if err := p.submitBatch(ctx, from, to, phase.Length); err != nil {
			return span{}, fmt.Errorf("submit a batch: %w", err)
		}
		p.accepted.Add(int64(to - from))
	}
	return span{From: begun, To: time.Now()}, nil
}

// submitRandom is like submitAll, with one producer that submits the series of randomTasks.
func (p *pod) submitRandom(ctx context.Context, phase taskPhase) (span, error) {
	begun, n := time.Now(), phase.From
	for at, length := range randomTasks(phase.MeanGap, phase.Length) {
		if n == phase.To || time.Since(begun) >= phase.Within {
			break
		}
		if err := wait(ctx, at-time.Since(begun)); err != nil {
			return span{}, err
		}
		args := TaskArgs{Number: uint32(n), Submitted: time.Now().UnixNano(), Length: length}
		if err := p.submit(ctx, args, time.Time{}); err != nil {
			return span{}, fmt.Errorf("submit a task: %w", err)
		}
		p.accepted.Add(1)
		n++
	}
	return span{From: begun, To: time.Now()}, nil
}

// submitAll submits the tasks of a phase and returns the period from the first call to the last
// response. It stops at the first error.
func (p *pod) submitAll(ctx context.Context, phase taskPhase) (span, error) {
	if phase.Batch > 0 && p.submitBatch != nil {
		return p.submitBatches(ctx, phase)
	}
	if phase.MeanGap > 0 {
		return p.submitRandom(ctx, phase)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var (
		wg    sync.WaitGroup
		taken atomic.Int64
	)
	begun := time.Now()
	for range cmp.Or(phase.Producers, taskProducers) {
		wg.Go(func() {
			for ctx.Err() == nil && (phase.Within == 0 || time.Since(begun) < phase.Within) {
				i := int(taken.Add(1)) - 1
				if i >= phase.size() {
					return
				}
				if err := p.submitOne(ctx, phase, i, begun); err != nil {
					fail(fmt.Errorf("submit a task: %w", err))
					return
				}
				p.accepted.Add(1)
			}
		})
	}
	wg.Wait()
	return span{From: begun, To: time.Now()}, context.Cause(ctx)
}

// submitOne submits task i of a phase. At a steady rate, it first waits for the task's planned
// time. If all producers were busy at that time, the task's delay counts from the planned time.
// Otherwise a stalled scheduler would hide its stall by holding up the producers.
func (p *pod) submitOne(ctx context.Context, phase taskPhase, i int, begun time.Time) error {
	if err := wait(ctx, phase.Pause); err != nil {
		return err
	}
	submitted := time.Now()
	if phase.Rate > 0 {
		planned := begun.Add(time.Duration(float64(i) / phase.Rate * float64(time.Second)))
		if err := wait(ctx, planned.Sub(submitted)); err != nil {
			return err
		}
		if planned.After(submitted) {
			submitted = time.Now()
		} else {
			submitted = planned
		}
	}
	var at time.Time
	if phase.Later {
		at = submitted.Add(farFuture)
	}
	err := p.submit(ctx, TaskArgs{Number: uint32(phase.From + i), Submitted: submitted.UnixNano(), Length: phase.Length}, at)
	if phase.Timed {
		p.callTimes = append(p.callTimes, time.Since(submitted))
	}
	return err
}

// executions returns the number of executions that the host's pods have recorded.
func (h *host) executions() int {
	total := 0
	for _, p := range h.pods {
		total += p.recorder.buffered()
	}
	return total
}
