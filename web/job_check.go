package web

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

// This file decides which job Options.CheckJob sees for each kind of REST or RPC request.

// check validates the job using [Options.CheckJob], if it is set.
func (a *api) check(j *core.Job) error {
	if a.opts.CheckJob == nil {
		return nil
	}
	return a.opts.CheckJob(j)
}

// checkTask applies [Options.CheckJob] to the job that would be stored for a task.
func (a *api) checkTask(t *core.Task) error {
	task := *t
	task.At = orTime(t.At, time.Now())
	return a.check(new(task.Job()))
}

// checkPayload validates a stored job with the payload of a manual run.
func (a *api) checkPayload(ctx context.Context, id string, payload core.Payload) error {
	j, err := a.s.Job(ctx, id)
	if err != nil {
		return err
	}
	j.Payload = payload
	return a.check(&j.Job)
}

// checkPatch validates a patched job only if the changed fields affect what it executes, so that a
// stored invalid payload does not block other changes.
func (a *api) checkPatch(j *core.Job, changed []string) error {
	if slices.ContainsFunc(changed, func(f string) bool { return f == "handler" || f == "params" || strings.HasPrefix(f, "payload") }) {
		return a.check(j)
	}
	return nil
}

// checkArguments validates the jobs that an RPC call would store. It skips a batch of tasks, because
// each of those is accepted or rejected separately.
func (a *api) checkArguments(ctx context.Context, args []any) error {
	for _, arg := range args {
		var err error
		switch arg := arg.(type) {
		case core.Job:
			err = a.check(&arg)
		case []core.Job:
			for _, job := range arg {
				if err := a.check(&job); err != nil {
					return err
				}
			}
		case core.Task:
			err = a.checkTask(&arg)
		case core.Payload: // RunWith
			id, _ := args[0].(string)
			err = a.checkPayload(ctx, id, arg)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
