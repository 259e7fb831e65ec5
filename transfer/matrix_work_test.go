package transfer_test

import (
	"time"

	"github.com/belfry-io/belfry/core"
)

// A workFixture is a row of the table that describes a way in which work waits.
type workFixture struct {
	fields []string // the fields of a job's state that the row covers

	// create adds one piece of work to a site. The work starts within waitingTime.
	create func(*site) waitingWork
}

// waitingWork selects the runs that carry out a fixture's work.
type waitingWork struct {
	job      string
	prepares func(core.Run) bool // selects the runs that have only prepared the work; may be nil
}

func isFirstAttempt(r core.Run) bool { return r.Attempt == 1 } //nolint:gocritic // slices.DeleteFunc passes a value

func workFixtures() map[string]workFixture {
	return map[string]workFixture{
		"A future fire time, also of a one-off job":                       {fields: []string{"Cursor", "Last"}, create: futureFireTime},
		"A future fire time of a union":                                   {create: unionFireTime},
		"A fire time that a user has skipped":                             {fields: []string{"Skips"}, create: skippedFireTime},
		"A fire time that waits for the job's previous run":               {fields: []string{"BusySince", "OverlapUntil"}, create: overlappingFireTime},
		"A scheduled run that waits for its group":                        {fields: []string{"Runs"}, create: groupedRun("grouped", core.RecoverAbandon)},
		"A scheduled run that waits for its group, with `recover: rerun`": {create: groupedRun("grouped-rerun", core.RecoverRerun)},
		"A delayed task":                                {create: delayedTask("delayed", false)},
		"A delayed at-most-once task":                   {create: delayedTask("delayed-once", true)},
		"A task that waits for its group":               {fields: []string{"Lane"}, create: groupedTask("queued", false)},
		"An at-most-once task that waits for its group": {create: groupedTask("queued-once", true)},
		"A retry":                       {create: retriedRun},
		"A retry of an `every_pod` run": {fields: []string{"Rollouts"}, create: retriedEveryPodRun},
		"A manual run":                  {fields: []string{"Manual", "RequestIDs"}, create: manualRun},
		"A backfill":                    {fields: []string{"Backfills", "JoinCheck"}, create: backfilledRun},
		"A downstream run":              {fields: []string{"Chain"}, create: downstreamRun},
		"A run in progress":             {create: runInProgress("running", core.RecoverAbandon)},
		"A run in progress, with `recover: rerun`": {create: runInProgress("running-rerun", core.RecoverRerun)},
	}
}

func after(d time.Duration) core.Schedule { return core.At(time.Now().Add(d)) }

func (s *site) enqueue(task core.Task) waitingWork { //nolint:gocritic // the task is modified
	s.t.Helper()
	task.Handler, task.Retention = "work", 24*time.Hour
	enqueued, err := s.Enqueue(s.t.Context(), task)
	must(s.t, err)
	return waitingWork{job: enqueued.Job}
}

// exhaustedRate returns the rate limit of a group, after it has used the only start that the limit allows.
func (s *site) exhaustedRate(group string) core.Rate {
	rate := core.Rate{Starts: 1, Per: waitingTime}
	s.enqueue(core.Task{Group: group, GroupRate: rate, AtMostOnce: true})
	<-time.After(time.Second)
	return rate
}

// blockedJob returns a job whose runs wait for its group.
func (s *site) blockedJob(id string) core.Job {
	j := job(id, core.Manual(), "")
	j.Group, j.GroupRate = id, s.exhaustedRate(id)
	return j
}

func futureFireTime(s *site) waitingWork {
	s.put(job("future", after(waitingTime), ""))
	return waitingWork{job: "future"}
}

func skippedFireTime(s *site) waitingWork {
	s.put(job("skipped", after(waitingTime), ""))
	_, err := s.Skip(s.t.Context(), "skipped", "not today", time.Time{})
	must(s.t, err)
	return waitingWork{job: "skipped"}
}

// overlappingFireTime lets a fire time fall due during a manual run. Only the scheduled run counts.
func overlappingFireTime(s *site) waitingWork {
	j := job("overlapping", after(5*time.Second), "slow")
	j.Overlap = core.OverlapQueue
	s.put(j)
	_, err := s.RunNow(s.t.Context(), j.ID)
	must(s.t, err)
	return waitingWork{job: j.ID, prepares: func(r core.Run) bool { return r.Cause == core.CauseManual }}
}

func groupedRun(id string, policy core.Recover) func(*site) waitingWork {
	return func(s *site) waitingWork {
		j := s.blockedJob(id)
		j.Schedule, j.Recover = after(time.Second), policy
		s.put(j)
		return waitingWork{job: id}
	}
}

func delayedTask(id string, atMostOnce bool) func(*site) waitingWork {
	return func(s *site) waitingWork {
		return s.enqueue(core.Task{ID: id, AtMostOnce: atMostOnce, At: time.Now().Add(waitingTime)})
	}
}

func groupedTask(id string, atMostOnce bool) func(*site) waitingWork {
	return func(s *site) waitingWork {
		return s.enqueue(core.Task{ID: id, AtMostOnce: atMostOnce, Group: id, GroupRate: s.exhaustedRate(id)})
	}
}

func retriedRun(s *site) waitingWork {
	j := job("retried", after(time.Second), "fail")
	j.Retry = core.Retry{Max: 1, Delay: waitingTime}
	s.put(j)
	return waitingWork{job: j.ID, prepares: isFirstAttempt}
}

// retriedEveryPodRun waits only briefly, because a migration waits for the retry on its pod.
func retriedEveryPodRun(s *site) waitingWork {
	j := job("every-pod", after(time.Second), "fail")
	j.EveryPod, j.Retry = "all", core.Retry{Max: 1, Delay: slowRun}
	s.put(j)
	return waitingWork{job: j.ID, prepares: isFirstAttempt}
}

func manualRun(s *site) waitingWork {
	s.put(s.blockedJob("manual"))
	_, err := s.RunNow(s.t.Context(), "manual")
	must(s.t, err)
	return waitingWork{job: "manual"}
}

func backfilledRun(s *site) waitingWork {
	j := s.blockedJob("backfilled")
	j.Schedule = core.Cron("0 12 * * *", "UTC")
	s.put(j)
	_, err := s.Backfill(s.t.Context(), j.ID, time.Now().Add(-24*time.Hour), time.Now())
	must(s.t, err)
	return waitingWork{job: j.ID}
}

func downstreamRun(s *site) waitingWork {
	downstream, upstream := s.blockedJob("downstream"), job("upstream", after(time.Second), "")
	upstream.OnSuccess = []string{downstream.ID}
	s.put(downstream, upstream)
	return waitingWork{job: downstream.ID}
}

func runInProgress(id string, policy core.Recover) func(*site) waitingWork {
	return func(s *site) waitingWork {
		j := job(id, after(time.Second), "slow")
		j.Recover = policy
		s.put(j)
		return waitingWork{job: id}
	}
}
