package bench

import (
	"cmp"
	"slices"
	"time"

	"github.com/belfry-io/belfry/core"
)

// A tally is the result of comparing a window's execution records with the scheduled fire times.
type tally struct {
	Triggers // except PerSecond

	perPod  []int
	late    []time.Duration // lateness of each trigger's first execution, in ascending order
	started []triggerTimes  // first execution of each trigger, unordered
	absent  fireTimes       // fire times of missing triggers
}

// A podRecord is a record and the number of the pod that wrote it.
type podRecord struct {
	record

	pod int
}

// A triggerTimes holds a trigger's fire time and start time, in Unix nanoseconds on the store's
// clock.
type triggerTimes struct{ fire, start int64 }

// count compares the pods' records with the jobs' fire times. A fire time is expected only if it
// lies within both window and bounds. The argument ahead is how far the store's clock is ahead of
// the pods' clock.
func count(w *Workload, window, bounds span, ahead time.Duration, pods [][]record) *tally {
	t := &tally{perPod: make([]int, len(pods)), absent: fireTimes{}}
	all := gather(pods)
	within := intersect(window, bounds)
	for n := range w.storedJobs() {
		var mine []podRecord
		mine, all = cut(all, func(x *podRecord) bool { return int(x.job) == n })
		t.job(w.schedule(n, bounds.From), n, within, ahead, mine)
	}
	t.Unexpected += len(all) // the remaining records belong to unknown jobs
	slices.Sort(t.late)
	return t
}

// gather merges the records of all pods and sorts them by job, fire time and start time.
func gather(pods [][]record) []podRecord {
	n := 0
	for _, p := range pods {
		n += len(p)
	}
	all := make([]podRecord, 0, n)
	for pod, records := range pods {
		for _, r := range records {
			all = append(all, podRecord{r, pod})
		}
	}
	slices.SortFunc(all, func(a, b podRecord) int {
		return cmp.Or(cmp.Compare(a.job, b.job), cmp.Compare(a.fire, b.fire), cmp.Compare(a.start, b.start))
	})
	return all
}

// cut splits all into the longest prefix that satisfies belongs, and the rest.
func cut(all []podRecord, belongs func(*podRecord) bool) (first, rest []podRecord) {
	n := 0
	for n < len(all) && belongs(&all[n]) {
		n++
	}
	return all[:n], all[n:]
}

// job counts the records of job n, which must be sorted by fire time.
func (t *tally) job(schedule core.Schedule, n int, within span, ahead time.Duration, records []podRecord) {
	var token uint64
	for fire := schedule.Next(within.From.Add(-time.Millisecond)); !fire.IsZero() && fire.Before(within.To); fire = schedule.Next(fire) {
		var stray, runs []podRecord
		at := fire.UnixNano()
		stray, records = cut(records, func(x *podRecord) bool { return x.fire < at })
		runs, records = cut(records, func(x *podRecord) bool { return x.fire == at })
		t.Unexpected += len(stray)
		t.trigger(at, runs, ahead)
		if len(runs) > 0 {
			if runs[0].token <= token {
				t.Disorder++
			}
			token = runs[0].token
		} else {
			t.absent[n] = append(t.absent[n], at)
		}
	}
	t.Unexpected += len(records)
}

// trigger counts the executions of one expected trigger. They must be sorted by start time.
func (t *tally) trigger(fire int64, runs []podRecord, ahead time.Duration) {
	t.Expected++
	if len(runs) == 0 {
		t.Missing++
		return
	}
	t.Executions += len(runs)
	t.Duplicates += len(runs) - 1
	for i := range runs {
		t.perPod[runs[i].pod]++
		if lateness(&runs[i], ahead) < 0 {
			t.Early++
		}
	}
	t.late = append(t.late, lateness(&runs[0], ahead))
	t.started = append(t.started, triggerTimes{fire: fire, start: runs[0].start + int64(ahead)})
}

func lateness(x *podRecord, ahead time.Duration) time.Duration {
	return time.Duration(x.start-x.fire) + ahead
}

func intersect(a, b span) span {
	if b.From.After(a.From) {
		a.From = b.From
	}
	if b.To.Before(a.To) {
		a.To = b.To
	}
	return a
}
