package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A taskLog is the append-only log of the "task" handler. Each line has the form "STEP JOB ATTEMPT
// TIME", with the time in Unix nanoseconds. The steps are:
//
//   - start: the handler has started. The line has the run's session as a fifth field.
//   - end: the handler is about to return.
//   - stored: the store has confirmed the success.
//
// Each line is a single unbuffered write, so it survives SIGKILL.
type taskLog struct{ file *os.File }

func (l taskLog) add(step, job string, attempt int, more ...any) {
	fields := append([]any{step, job, attempt, time.Now().UnixNano()}, more...)
	if _, err := fmt.Fprintln(l.file, fields...); err != nil {
		panic(err) // a test cannot judge an incomplete log
	}
}

// onEvent logs confirmed successes. It passes all events on to the pod's logger.
func (p *config) onEvent(l taskLog) func(core.Event) {
	return func(e core.Event) {
		if e.Kind == core.EventEnded && e.Outcome.Kind == core.Succeeded {
			l.add("stored", e.Trigger.Job, e.Attempt)
		}
		e.Log(p.options.Logger)
	}
}

// taskHandler returns the "task" handler, which ignores cancellation.
func (p *config) taskHandler(l taskLog) core.Handler {
	return func(_ context.Context, run core.Run) error {
		l.add("start", run.Job, run.Attempt, run.Session)
		p.work(run.Job)
		l.add("end", run.Job, run.Attempt)
		return nil
	}
}
