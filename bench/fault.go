package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A Fault is a failure to inject during a benchmark's measurement window. The zero value kills a
// pod.
type Fault struct {
	Freeze time.Duration // how long to freeze the store's process; 0 kills a pod instead
}

// FaultReport describes the effect of a fault.
type FaultReport struct {
	What     string
	BackMS   float64 // time from the kill or the end of the freeze to the last late start
	GapMS    float64 // longest period without a handler start after the fault began
	FrozenMS float64 // 0 if a pod was killed
}

// lateAfter is the lateness above which a start is attributed to the fault. Starts without a fault
// stay below it even on a busy machine.
const lateAfter = 250 * time.Millisecond

// faultAfter is the time from the start of the window to the fault.
const faultAfter = 2 * time.Second

// RunFault runs the workload and injects a fault two seconds after the measurement window starts.
// The window must be long enough for the cluster to recover. The report does not include resource
// usage.
//
// RunFault returns [core.ErrInvalid] if it cannot inject the fault. For example, it cannot kill a
// pod that uses the memory store, and it cannot freeze a process that the benchmark did not start.
func RunFault(ctx context.Context, c Config, w Workload, f Fault) (*Report, error) {
	if err := w.Validate(); err != nil {
		return nil, err
	}
	if least := faultAfter + f.Freeze + time.Second; w.Window < least {
		return nil, &core.FieldError{Field: "for", Problem: fmt.Sprintf("the measurement window (%v) is too short for the cluster to recover from the fault", w.Window), Remedy: fmt.Sprintf("use a window of at least %v", least)}
	}
	r := newRun(c, w)
	r.fault = &f
	return r.runSteps(ctx, r.put, r.injectFault, r.settle)
}

// injectFault injects the fault at the planned time and then waits for the window to end.
func (r *run) injectFault(ctx context.Context) error {
	begin := r.window.From.Add(faultAfter)
	if err := wait(ctx, begin.Sub(r.now())); err != nil {
		return err
	}
	var err error
	if r.fault.Freeze > 0 {
		err = r.freeze(ctx)
	} else {
		err = r.kill(ctx)
	}
	if err != nil {
		return err
	}
	return wait(ctx, r.window.To.Sub(r.now()))
}

// kill kills one pod's process. On embedded Raft with several voters, it kills the leader.
func (r *run) kill(ctx context.Context) error {
	n := len(r.fleet.procs) - 1
	if n == 0 {
		return &core.FieldError{Field: "pods", Problem: "cannot kill just one pod because all pods run in the same process", Remedy: `use at least two pods and a backend other than "memory"`}
	}
	leads := ""
	if s, ok := r.target.(*raftTarget); ok && s.voters() > 1 {
		leader, err := s.leader(ctx, r.store)
		if err != nil {
			return err
		}
		if leader >= 0 {
			n, leads = leader, ", the Raft leader"
		}
	}
	p := r.fleet.procs[n]
	now := r.now()
	r.faultSpan = span{From: now, To: now}
	if err := p.kill(); err != nil {
		return err
	}
	r.faultText = fmt.Sprintf("sent SIGKILL to %s (one of %d pods)%s", p.name(), r.w.Pods, leads)
	r.Progress("%s", r.faultText)
	return nil
}

// freeze suspends the store's process for the duration of the fault.
func (r *run) freeze(ctx context.Context) error {
	what, signal, err := r.storeProcess(ctx)
	if err != nil {
		return err
	}
	r.faultText = fmt.Sprintf("froze %s with SIGSTOP for %v", what, r.fault.Freeze)
	r.Progress("%s", r.faultText)
	r.faultSpan.From = r.now()
	if err := signal(freeze); err != nil {
		return err
	}
	waited := wait(ctx, r.fault.Freeze)
	err = errors.Join(waited, signal(thaw))
	r.faultSpan.To = r.now()
	return err
}

// storeProcess returns a description of the process that serves the store, and a function that
// sends it a signal.
func (r *run) storeProcess(ctx context.Context) (what string, signal func(os.Signal) error, err error) {
	switch s := r.target.(type) {
	case *startedTarget:
		leader, what, err := s.leader(ctx)
		if err != nil {
			return "", nil, err
		}
		return what, leader.Cmd.Process.Signal, nil
	case *raftTarget:
		leader, err := s.leader(ctx, r.store)
		if err == nil && leader < 0 {
			err = errors.New("the Raft cluster has no leader")
		}
		if err != nil {
			return "", nil, err
		}
		p := r.fleet.procs[leader]
		return "the Raft leader " + p.name(), p.cmd.Process.Signal, nil
	}
	return "", nil, &core.FieldError{Field: "backend", Problem: "the benchmark can freeze only a server that it started", Remedy: `add "--start"`}
}

// faultReport returns the effect of the fault, or nil if the run had no fault.
func (r *run) faultReport(t *tally) *FaultReport {
	if r.fault == nil {
		return nil
	}
	back, gap := t.cost(r.faultSpan, r.window.To)
	return &FaultReport{What: r.faultText, BackMS: millis(back), GapMS: millis(gap), FrozenMS: millis(r.faultSpan.length())}
}

// cost returns the recovery time and the longest gap. The recovery time (back) runs from the end of
// the fault to the last late start. A trigger that never started counts as a late start at its fire
// time. The gap is the longest period without any start between the beginning of the fault and end.
func (t *tally) cost(fault span, end time.Time) (back, gap time.Duration) {
	over := fault.To.UnixNano()
	starts := []int64{fault.From.UnixNano()}
	last := over
	for _, x := range t.started {
		if time.Duration(x.start-x.fire) > lateAfter {
			last = max(last, x.start)
		}
		if x.start > starts[0] && x.start < end.UnixNano() {
			starts = append(starts, x.start)
		}
	}
	for _, fires := range t.absent {
		last = max(last, slices.Max(fires))
	}
	slices.Sort(starts)
	starts = append(starts, end.UnixNano())
	for i := 1; i < len(starts); i++ {
		gap = max(gap, time.Duration(starts[i]-starts[i-1]))
	}
	return time.Duration(last - over), gap
}
