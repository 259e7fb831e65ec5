package bench

import (
	"context"
	"errors"
	"maps"
	"math"
	"strconv"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
	"github.com/belfry-io/belfry/core"
)

const (
	overloadGroups = 10_000
	urgentPriority = 100

	// urgentEvery does not divide a second, so urgent tasks do not keep step with the pod's timers.
	urgentEvery = 53 * time.Millisecond

	// overloadGrace is how long the load continues after the window, so that late work can start.
	overloadGrace = time.Second

	// An execution record's number identifies the kind of work. The backlog is numbered from 0.
	firstUrgent = 1 << 30
	tickNumber  = math.MaxUint32

	// tickJob is the ID and handler name of the job that fires every second.
	tickJob = "tick"
)

// overload keeps a backlog waiting, and measures how much it delays a recurring job and urgent tasks.
// The benchmark's own process submits the tasks, so the producers use none of the pods' memory.
func (r *taskLoadRun) overload(ctx context.Context) error {
	client, err := r.client()
	if err != nil {
		return err
	}
	backlog, urgent := overloadProducer(client), overloadProducer(client)
	fill := taskPhase{To: r.w.Tasks, Within: r.w.TaskTimeout}
	r.Progress("submitting %d tasks", fill.size())
	if _, err := backlog.submitAll(ctx, fill); err != nil {
		return err
	}
	if err := r.checkSubmitted(int(backlog.accepted.Load()), fill); err != nil {
		return err
	}
	if err := client.Put(ctx, core.Job{ID: tickJob, Schedule: core.Every(time.Second)}); err != nil {
		return err
	}
	if err := r.startPods(ctx, 0); err != nil {
		return err
	}
	from := time.Now().Add(r.w.Warmup)
	plan := overloadPlan{window: span{From: from, To: from.Add(r.w.Window)}, offset: r.offset.correction()}
	r.sustain(ctx, plan, backlog, urgent)
	if err := r.measurePods(ctx); err != nil {
		return err
	}
	// An overloaded pod may take long to drain, and its records are already on disk.
	if err := errors.Join(r.fleet.kill(), r.end()); err != nil {
		return err
	}
	records, err := r.pods.taskRecords(r.dir)
	maps.Copy(r.measures, plan.measures(records, int(backlog.accepted.Load())))
	return err
}

// overloadProducer returns a pod that only submits tasks. A task's number decides whether the task
// is urgent or belongs to a group.
func overloadProducer(client *core.Scheduler) *pod {
	return &pod{submit: func(ctx context.Context, args TaskArgs, _ time.Time) error {
		task := core.Task{Handler: handlerName, Payload: core.JSON(args)}
		if args.Number >= firstUrgent {
			task.Priority = urgentPriority
		} else {
			task.Group = "g" + strconv.Itoa(int(args.Number%overloadGroups))
		}
		_, err := client.Enqueue(ctx, task)
		return err
	}}
}

// sustain refills the backlog and submits urgent tasks until the plan ends. A failed producer only
// adds a note, because the failure is a result of the overload.
func (r *taskLoadRun) sustain(ctx context.Context, plan overloadPlan, backlog, urgent *pod) {
	load, cancel := context.WithDeadline(ctx, plan.end())
	defer cancel()
	producers := []func() error{
		func() error { return r.refill(load, backlog) },
		func() error {
			if err := wait(load, time.Until(plan.window.From)); err != nil {
				return err
			}
			_, err := urgent.submitAll(load, plan.urgent())
			return err
		},
	}
	err := inParallel(len(producers), func(i int) error {
		if err := producers[i](); time.Now().Before(plan.end()) {
			return err
		}
		return nil // the deadline has ended the producer
	})
	<-load.Done()
	if err != nil {
		r.note("a producer stopped early: %v", err)
	}
}

// refill submits one task for each execution until ctx is done.
func (r *taskLoadRun) refill(ctx context.Context, backlog *pod) error {
	size := int(backlog.accepted.Load())
	for {
		next := taskPhase{From: int(backlog.accepted.Load()), To: size}
		for _, p := range r.pods.procs {
			n, err := countRecords(recordsPath(r.dir, p.pods[0]))
			if err != nil {
				return err
			}
			next.To = min(next.To+n, firstUrgent)
		}
		if _, err := backlog.submitAll(ctx, next); err != nil {
			return err
		}
		if err := wait(ctx, taskPoll); err != nil {
			return err
		}
	}
}

// measurePods records the pods' peak memory and lost sessions.
func (r *taskLoadRun) measurePods(ctx context.Context) error {
	if peak := r.pods.maxMemory("VmHWM"); peak > 0 {
		r.measures[figure.PodPeakMemory] = float64(peak)
	}
	responses, err := r.pods.callAll(ctx, func(int) request { return request{Executions: true} })
	for _, a := range responses {
		r.measures[figure.LostSessions] += float64(a.LostSessions)
	}
	return err
}

// An overloadPlan determines which fire times and urgent tasks the overload workload expects.
type overloadPlan struct {
	window span          // on the local clock
	offset time.Duration // how far the store's clock is ahead
}

func (p overloadPlan) end() time.Time { return p.window.To.Add(overloadGrace) }

func (p overloadPlan) urgent() taskPhase {
	return taskPhase{From: firstUrgent, To: firstUrgent + int(p.window.length()/urgentEvery), Rate: 1 / urgentEvery.Seconds()}
}

// measures compares the handlers' records with the plan. The backlog argument is the number of
// submitted tasks that were not urgent.
func (p overloadPlan) measures(records []record, backlog int) figure.Measures {
	// An urgent task that never started has waited until the end. Omitting it would improve the p99.
	waits := make([]time.Duration, p.urgent().size())
	for i := range waits {
		waits[i] = p.end().Sub(p.window.From) - time.Duration(i)*urgentEvery
	}
	var lateness []time.Duration
	first, ran, urgentLeft := firstExecutions(records), 0, len(waits)
	for _, x := range first {
		switch {
		case x.job == tickNumber:
			if fire := x.fire - int64(p.offset); p.window.has(fire) {
				lateness = append(lateness, time.Duration(x.start-fire))
			}
			continue
		case p.urgent().has(int(x.job)):
			waits[x.job-firstUrgent] = time.Duration(x.start - x.fire)
			urgentLeft--
		default:
			backlog--
		}
		if p.window.has(x.start) {
			ran++
		}
	}
	fires := ceilSecond(p.window.To.Add(p.offset)).Unix() - ceilSecond(p.window.From.Add(p.offset)).Unix()
	m := figure.Measures{
		figure.FireTimes: float64(fires), figure.FireTimesSkipped: float64(max(int(fires)-len(lateness), 0)),
		figure.UrgentTasks: float64(len(waits)), figure.UrgentLeft: float64(urgentLeft),
		figure.TasksLeft: float64(max(backlog, 0)), figure.Duplicates: float64(len(records) - len(first)),
	}
	setRate(m, figure.TasksRun, ran, p.window)
	setPercentile(m, figure.LateP99, lateness, 99)
	setPercentile(m, figure.UrgentWaitP99, waits, 99)
	return m
}
