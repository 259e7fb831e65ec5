package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/belfry-io/belfry/bench/figure"
)

// An Experiment describes how to measure one [figure.Figure] on belfry or on a [Peer].
type Experiment struct {
	Part     figure.Part
	Workload Workload

	Stall   time.Duration // how long [figure.Stall] freezes the store
	Limits  time.Duration // duration of each load of [figure.Limit]
	OnTrial func(Trial)   // called after each trial of [figure.Ceiling]; may be nil
}

// A Result holds what an experiment measured.
type Result struct {
	Measures figure.Measures
	Facts    []figure.Fact // the store's version and settings
	Notes    []string
}

// Run runs the experiment once.
func (e *Experiment) Run(ctx context.Context, c Config) (Result, error) {
	var rep interface{ result() Result }
	var err error
	switch e.Part {
	case figure.Limit:
		return MeasureLimits(ctx, c, e.Workload, e.Limits)
	case figure.Tasks:
		return RunTasks(ctx, c, e.Workload)
	case figure.Ceiling:
		rep, err = Ceiling(ctx, c, e.Workload, e.OnTrial)
	case figure.TakeOver:
		rep, err = RunFault(ctx, c, e.Workload, Fault{})
	case figure.Stall:
		rep, err = RunFault(ctx, c, e.Workload, Fault{Freeze: e.Stall})
	case figure.Daily, figure.Base, figure.Rate, figure.Jobs, figure.Pods, figure.Handler, figure.Payload:
		rep, err = Run(ctx, c, e.Workload)
	default:
		err = fmt.Errorf("%q is not a known experiment", e.Part)
	}
	if err != nil {
		return Result{}, err
	}
	return rep.result(), nil
}
