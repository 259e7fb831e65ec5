package faults_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/core"
)

const (
	pollInterval = 2 * time.Second

	// lagTolerance is how far a pod's estimate of the store's time may be behind.
	lagTolerance = 250 * time.Millisecond
)

// timingJobs returns a union, two jobs with an interval after completion, and two joins with their
// upstream jobs. It records what it expects of them. The fixed fire times lie between first and last.
func (w *workload) timingJobs(first, last time.Time) []core.Job {
	last = last.Truncate(4 * time.Second) // both upstream jobs of the joins fire then
	var jobs []core.Job
	add := func(job core.Job, want expectation) {
		job.Handler = "task"
		if !want.atMostOnce {
			job.Recover = core.RecoverRerun
		}
		jobs = append(jobs, job)
		w.jobs[job.ID] = want
	}
	short := takes(100 * time.Millisecond)
	fixed := func(id string, schedule core.Schedule, downstream ...string) core.Job {
		return core.Job{
			ID: id, Labels: short, Schedule: schedule, NotBefore: first, NotAfter: last, OnSuccess: downstream,
			Overlap: core.OverlapAllow, Misfire: core.Misfire{After: time.Hour},
		}
	}

	union := core.Union(core.Every(2*time.Second), core.Every(3*time.Second), core.Cron("*/5 * * * * *", "Asia/Seoul"))
	add(fixed("union/0", union), expectation{fires: multiples(first, last, 2, 3, 5)})

	for i := range 2 { // the runs are long, so that faults hit them
		poll := core.Job{ID: fmt.Sprint("poll/", i), Labels: takes(3 * time.Second), Schedule: core.AfterCompletion(pollInterval)}
		add(poll, expectation{interval: pollInterval, atMostOnce: i == 0})
	}

	required := []string{"extract/2", "extract/4"}
	add(fixed(required[0], core.Every(2*time.Second), "join/any", "join/window"), expectation{fires: multiples(first, last, 2)})
	add(fixed(required[1], core.Every(4*time.Second), "join/any", "join/window"), expectation{fires: multiples(first, last, 4)})
	add(core.Job{ID: "join/any", Labels: short, Schedule: core.Manual(), Requires: required}, expectation{requires: required})
	add(core.Job{ID: "join/window", Labels: short, Schedule: core.Manual(), Requires: required, RequiresWithin: time.Second},
		expectation{requires: required, sameFire: true})
	return jobs
}

// multiples returns the seconds from first to last whose Unix time one of the periods divides.
func multiples(first, last time.Time, periods ...int64) []time.Time {
	var fires []time.Time
	for fire := first; !fire.After(last); fire = fire.Add(time.Second) {
		if slices.ContainsFunc(periods, func(period int64) bool { return fire.Unix()%period == 0 }) {
			fires = append(fires, fire)
		}
	}
	return fires
}

// inOrder returns the triggers of a job that have started, ordered by fire time.
func (j *judge) inOrder(id string) []core.Trigger {
	return slices.SortedFunc(slices.Values(j.triggers[id]), func(a, b core.Trigger) int { return a.Fire.Compare(b.Fire) })
}

// firstEnd returns when a handler first returned for the trigger, or the zero time if none has.
func (j *judge) firstEnd(trigger core.Trigger) time.Time {
	var first time.Time
	for _, a := range j.byTrigger[trigger] {
		if !a.Ended.IsZero() && (first.IsZero() || a.Ended.Before(first)) {
			first = a.Ended
		}
	}
	return first
}

// checkTiming checks that no interval after completion and no join has started a run too early. A
// union needs no check of its own, because its expectation lists its fire times.
func (j *judge) checkTiming() {
	for id, want := range j.jobs {
		if want.interval != 0 {
			j.checkIntervals(id, want.interval)
		}
		for _, upstream := range want.requires {
			j.checkRequired(id, upstream)
		}
	}
}

// checkIntervals checks that each run starts at least the interval after the previous run's end. If
// that run may have been presumed lost, only its claim is known to precede the interval.
func (j *judge) checkIntervals(id string, interval time.Duration) {
	triggers := j.inOrder(id)
	for i := 1; i < len(triggers); i++ {
		attempts := j.byTrigger[triggers[i-1]]
		previous := attempts[len(attempts)-1]
		next := j.byTrigger[triggers[i]][0]
		since := previous.Ended
		if j.mayLoseClaims(j.byName[previous.Pod], period{previous.Claimed, next.Time}) {
			since = previous.Claimed
		}
		if since.IsZero() || next.Time.Sub(since) < interval-lagTolerance {
			j.report("%v started at %s, less than %v after the end of %v", triggers[i], clockTime(next.Time), interval, triggers[i-1])
		}
	}
}

// checkRequired checks that each run of a join has its own earlier success of an upstream job.
func (j *judge) checkRequired(id, upstream string) {
	unused := j.inOrder(upstream)
	runs := j.inOrder(id)
	slices.SortStableFunc(runs, func(a, b core.Trigger) int { return j.byTrigger[a][0].Time.Compare(j.byTrigger[b][0].Time) })
	for _, run := range runs {
		start := j.byTrigger[run][0]
		i := slices.IndexFunc(unused, func(success core.Trigger) bool {
			end := j.firstEnd(success)
			return !end.IsZero() && end.Before(start.Time) && (!j.jobs[id].sameFire || success.Fire.Equal(start.Nominal))
		})
		if i < 0 {
			j.report("%v started at %s without an unused success of %s", run, clockTime(start.Time), upstream)
			continue
		}
		unused = slices.Delete(unused, i, i+1)
	}
}

// checkTimingCompleteness checks that a job with an interval after completion still runs after the
// faults, and that a join has run for the last successes of its upstream jobs.
func (j *judge) checkTimingCompleteness(id string, want *expectation) {
	ranAfter := func(t time.Time) bool {
		return slices.ContainsFunc(j.triggers[id], func(run core.Trigger) bool { return j.byTrigger[run].Finished() && j.byTrigger[run][0].Time.After(t) })
	}
	if want.interval != 0 && !ranAfter(j.healed) {
		j.report("%s has not run since the faults ended", id)
	}
	if since, due := j.lastJoinDue(want); due && !ranAfter(since) {
		j.report("%s has not run since the last successes of %v", id, want.requires)
	}
}

// lastJoinDue reports whether the last fire times of a join's upstream jobs have all succeeded and
// may be paired. If so, the join must start a run after the first of those successes.
func (j *judge) lastJoinDue(want *expectation) (since time.Time, due bool) {
	var lastFires []time.Time
	var ends []time.Time
	for _, upstream := range want.requires {
		fires := j.jobs[upstream].fires
		last := core.Trigger{Job: upstream, Fire: fires[len(fires)-1]}
		if !j.byTrigger[last].Finished() || j.lost[last] {
			return time.Time{}, false
		}
		lastFires = append(lastFires, last.Fire)
		ends = append(ends, j.firstEnd(last))
	}
	if len(ends) == 0 || want.sameFire && len(slices.CompactFunc(lastFires, time.Time.Equal)) > 1 {
		return time.Time{}, false
	}
	return slices.MinFunc(ends, time.Time.Compare), true
}

// timingSummary returns the number of runs of the jobs that timingJobs creates.
func (j *judge) timingSummary() string {
	runs := map[string]int{}
	for id, triggers := range j.triggers {
		kind, _, _ := strings.Cut(id, "/")
		runs[kind] += len(triggers)
	}
	return fmt.Sprintf("%d runs of a union, %d after completion, %d joined", runs["union"], runs["poll"], runs["join"])
}
