package main

import (
	"context"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/metrics"
	"github.com/belfry-io/belfry/test/internal/runlog"
)

// onEvent logs confirmed successes and the pod's sessions. It passes all events on to the pod's
// metrics and logger.
func (p *config) onEvent(log *runlog.Writer, collector *metrics.Collector) func(core.Event) {
	return func(e core.Event) {
		switch {
		case e.Kind == core.EventEnded && e.Outcome.Kind == core.Succeeded:
			log.Add(&runlog.Line{Step: runlog.Stored, Trigger: e.Trigger, Attempt: e.Attempt})
		case e.Kind == core.EventSession && e.Err == nil:
			log.Add(&runlog.Line{Step: runlog.SessionOpened, Session: e.Session})
		case e.Kind == core.EventSession:
			log.Add(&runlog.Line{Step: runlog.SessionLost, Session: e.Session})
		}
		collector.Observe(e)
		e.Log(p.options.Logger)
	}
}

// taskHandler returns the "task" handler, which ignores cancellation. The label "takes" overrides
// the handler's duration.
func (p *config) taskHandler(log *runlog.Writer) core.Handler {
	return func(_ context.Context, run core.Run) error {
		log.Add(&runlog.Line{
			Step: runlog.Start, Trigger: run.Trigger, Attempt: run.Attempt, Session: run.Session, Token: run.Token, Claimed: run.Claimed, After: run.After,
			Nominal: run.Nominal,
		})
		if takes, err := time.ParseDuration(run.Labels["takes"]); err == nil {
			<-time.After(takes)
		} else {
			p.work(run.Job)
		}
		log.Add(&runlog.Line{Step: runlog.End, Trigger: run.Trigger, Attempt: run.Attempt})
		return nil
	}
}
