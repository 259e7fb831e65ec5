package jobcmd

import (
	"context"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

// podRuns collects the runs of one every_pod trigger. Their fire times are consecutive
// microseconds. The job's history may be too short for them, but the incident log has every failure.
type podRuns struct {
	job         core.Job
	first, last time.Time
	live        map[int64]bool // by fire time in microseconds, as of the latest read
	ended       map[int64]*core.Outcome
}

// include reports whether t belongs to the trigger, and extends the known range if so.
func (r *podRuns) include(t core.Trigger) bool {
	if t.Job != r.job.ID || !explain.Together(&r.job, t.Fire).Equal(r.first) {
		return false
	}
	r.last = explain.Later(r.last, t.Fire)
	return true
}

// notePods records what a job's status says about the trigger's runs on all pods.
func (f *runFollower) notePods(status *core.JobStatus) {
	if f.pods == nil {
		if status.EveryPod == "" {
			return
		}
		f.pods = &podRuns{job: status.Job, first: explain.Together(&status.Job, f.trigger.Fire), ended: map[int64]*core.Outcome{}}
	}
	f.pods.live = map[int64]bool{}
	for i := range status.Pending {
		if r := &status.Pending[i]; f.pods.include(r.Trigger) {
			f.pods.live[r.Fire.UnixMicro()] = true
		}
	}
	for _, o := range status.Recent {
		if f.pods.include(o.Trigger) {
			f.pods.ended[o.Fire.UnixMicro()] = &o
		}
	}
}

// readIncidents adds the trigger's unsuccessful runs. It must follow the read of the job's status.
func (r *podRuns) readIncidents(ctx context.Context, s client.Client) error {
	for o, err := range s.Outcomes(ctx, core.OutcomeQuery{Since: explain.EarliestEnd(r.first), Brief: true}) {
		if err != nil {
			return err
		}
		if r.include(o.Trigger) && r.ended[o.Fire.UnixMicro()] == nil {
			r.ended[o.Fire.UnixMicro()] = &o
		}
	}
	return nil
}

// watchAll waits for a run to end. For an every_pod job it then waits for each other pod in turn.
// open is the run that had not ended when ctx did.
func watchAll(ctx context.Context, env *cmdutil.Env, c *cli.Context, first *runFollower) (outcomes []*core.Outcome, open *runFollower, err error) {
	if err := watch(ctx, env, c, first); err != nil || first.outcome == nil {
		return nil, first, err
	}
	outcomes = append(outcomes, first.outcome)
	pods := first.pods
	if pods == nil {
		return outcomes, nil, nil
	}
	for fire := pods.first; !fire.After(pods.last); fire = fire.Add(time.Microsecond) {
		f := &runFollower{s: first.s, trigger: core.Trigger{Job: pods.job.ID, Fire: fire}, w: first.w, format: first.format, begun: time.Now(), pods: pods}
		switch o := pods.ended[fire.UnixMicro()]; {
		case fire.Equal(first.trigger.Fire):
			continue
		case o != nil:
			f.printOutcome(o)
		case !pods.live[fire.UnixMicro()]:
			f.printSuccess()
		default:
			if err := watch(ctx, env, c, f); err != nil || f.outcome == nil {
				return outcomes, f, err
			}
		}
		outcomes = append(outcomes, f.outcome)
	}
	return outcomes, nil, nil
}
