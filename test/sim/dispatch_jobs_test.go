//go:build belfrysim

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
)

const burstPriority = -2 // of the recurring jobs

// A modelJob is a recurring job.
type modelJob struct {
	core.Job

	lane     *modelLane // the job's concurrency group, or a lane for this job alone
	duration time.Duration
	inBurst  bool

	due        time.Time // by this time, the job certainly has a run to start
	nextFire   time.Time // the fire time after that of the latest run, even if it may have been skipped
	running    int
	readySince time.Time // since when that run has been allowed to start; zero if it is not
}

// putBurst stores recurring jobs that fire together, and are all overdue after a downtime.
func (d *dispatchSim) putBurst(r *rand.Rand) {
	first := time.Now().UTC().Add(between(r, 2*time.Second, 20*time.Second))
	schedule := core.Cron(fmt.Sprintf("%d */5 * * * *", first.Second()), "UTC")
	jobs := make([]*modelJob, oneOf(r, 20, 300, 300))
	for n := range jobs {
		id := fmt.Sprint("job-", n)
		jobs[n] = &modelJob{ID: id, Schedule: schedule, lane: &modelLane{name: id}, duration: d.jobTime, inBurst: true}
	}
	d.putJobs(jobs, fmt.Sprintf("%d jobs that take %v are stored with %v", len(jobs), d.jobTime, schedule))
}

// putVariedJobs stores a frequent job for each way in which a job can wait for a worker: claimed
// ahead, claimed when due, beside its own earlier run, and with a group slot.
func (d *dispatchSim) putVariedJobs(r *rand.Rand) {
	group, limit := &modelLane{name: "job-group"}, oneOf(r, 1, 2)
	for _, job := range []core.Job{
		{ID: "job-ahead", Claim: core.ClaimAhead},
		{ID: "job-at", Claim: core.ClaimAt},
		{ID: "job-overlap", Claim: oneOf(r, core.ClaimAhead, core.ClaimAt), Overlap: core.OverlapAllow},
		{ID: "job-group-0", Group: group.name, GroupLimit: limit},
		{ID: "job-group-1", Group: group.name, GroupLimit: limit},
	} {
		period := between(r, 2*time.Second, 6*time.Second).Truncate(time.Millisecond)
		job.Schedule = core.Every(period)
		j := &modelJob{Job: job, lane: &modelLane{name: job.ID}, duration: between(r, 0, oneOf(r, 20*time.Millisecond, time.Second))}
		if job.Overlap == core.OverlapAllow {
			j.duration += period
		}
		if job.Group != "" {
			j.lane = group
			d.groupedJobs = append(d.groupedJobs, j)
		}
		d.putJobs([]*modelJob{j}, fmt.Sprintf("%s, which takes %v, is stored with %v", j.ID, j.duration, j.Schedule))
	}
}

func (d *dispatchSim) putJobs(jobs []*modelJob, text string) {
	var definitions []core.Job
	for _, j := range jobs {
		j.Handler = "job"
		j.Priority = burstPriority
		j.nextFire = j.Schedule.Next(time.Now().Add(-d.clockError()))
		j.excuseUntil(time.Now().Add(d.inFlight()))
		d.jobs[j.ID] = j
		definitions = append(definitions, j.Job)
	}
	d.call(nil, text, func(ctx context.Context) error { return d.operator.Put(ctx, definitions...) })
}

// excuseUntil records that the job need not start a run for any fire time up to t.
func (j *modelJob) excuseUntil(t time.Time) {
	j.due = explain.Later(j.due, j.Schedule.Next(t))
	j.readySince = time.Time{}
}

// runJob is the handler of all recurring jobs.
func (d *dispatchSim) runJob(ctx context.Context, p *modelPod, run *core.Run) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	j := d.jobs[run.Job]
	d.note(j.lane, "%s starts its run for %s on %s", j.ID, d.stamp(run.Fire), p.name)
	j.nextFire = j.Schedule.Next(run.Fire)
	j.excuseUntil(run.Fire)
	j.running++
	j.lane.slots.running++
	p.all.running++
	d.checkConcurrency(p)
	if j.inBurst {
		d.lastBurstStart = time.Now()
		d.checkJobFairness(p)
	}

	err := d.work(ctx, p, j.duration)
	d.note(j.lane, "%s returns %v on %s", j.ID, err, p.name)
	j.running--
	j.lane.slots.release(d.turnover())
	p.all.release(d.turnover())
	if j.Overlap == core.OverlapSkip { // fire times are skipped until the result is stored
		j.excuseUntil(time.Now().Add(d.inFlight()))
	}
	return err
}
