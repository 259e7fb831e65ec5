package doctorcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/belfry-io/belfry/cli/internal/calendarcmd"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/jobtext"
	"github.com/belfry-io/belfry/cli/internal/output"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/explain"
	"github.com/belfry-io/belfry/internal/health"
)

// overdueAfter is how late a job may be before it is reported. Jobs normally catch up within
// seconds after a fault ends.
const overdueAfter = 5 * time.Second

// checkJobs reports jobs that are unserved, overdue or failing, or whose counters are inconsistent.
func (d *diagnosis) checkJobs(ctx context.Context, s client.Client, survey *core.Survey) error {
	d.calendarUses = map[string]int{}
	t := jobProblems{unserved: map[string]*output.NameList{}, late: map[string]time.Duration{}}
	var joins []core.JobStatus
	check := func(job *core.JobStatus) {
		d.Jobs++
		calendarcmd.CountUses(d.calendarUses, &job.Job)
		t.check(d, job, survey.Pods)
		if job.Join != nil && job.Paused == nil {
			joins = append(joins, *job)
		}
	}
	if survey.Census == nil || !d.all {
		for i := range survey.Jobs {
			check(&survey.Jobs[i])
		}
	} else {
		for job, err := range s.Jobs(ctx, core.JobQuery{SkipTasks: true}) {
			if err != nil {
				return err
			}
			d.progressed()
			check(&job)
		}
	}
	if survey.Census != nil && !d.all {
		d.useCensus(survey)
	}
	if d.empty = d.Jobs == 0; d.empty {
		for _, err := range s.Jobs(ctx, core.JobQuery{Limit: 1}) {
			if err != nil {
				return err
			}
			d.empty = false
		}
	}
	t.report(d)
	return d.checkJoins(ctx, s, joins, survey)
}

// jobProblems groups the jobs by the problem that they have.
type jobProblems struct {
	unserved    map[string]*output.NameList // keyed by the reason that no pod can run the jobs
	late        map[string]time.Duration
	unbalanced  output.NameList // outcome counts do not add up to the number of fire times
	unreadable  output.NameList
	removed     output.NameList // removed from their job file
	ahead       output.NameList // fire times were processed ahead of the store's time
	limited     output.NameList // delayed by backpressure
	limitedLate bool            // a job in limited has an overdue fire time
	until       time.Time
	runs        runProblems
}

func (t *jobProblems) check(d *diagnosis, job *core.JobStatus, pods []core.Pod) {
	if job.Problem != "" {
		t.unreadable.Add(job.ID, job.ID+" ("+job.Problem+")")
		return
	}
	if !job.Counts.Balanced() {
		t.unbalanced.Add(job.ID, job.ID)
	}
	t.runs.check(job, d.Time)
	if at, stalled := stalledByClockJump(job, d.Time); stalled {
		t.ahead.Add(job.ID, job.ID)
		if at.After(t.until) {
			t.until = at
		}
	}
	limit := explain.Backpressure(job)
	if limit != "" {
		t.limited.Add(job.ID, job.ID+" (waits "+limit+")")
		t.limitedLate = t.limitedLate || overdue(job, d.Time) > overdueAfter
	}
	if jobtext.IsIdle(job) {
		return
	}
	if job.Source != nil && !job.Source.Left.IsZero() {
		t.removed.Add(job.ID, job.ID)
	}
	if d.podsBlocked {
		return
	}
	if problem := d.missing(job, pods); problem != "" {
		if t.unserved[problem] == nil {
			t.unserved[problem] = &output.NameList{}
		}
		t.unserved[problem].Add(job.ID, job.ID)
		return
	}
	if by := overdue(job, d.Time); by > overdueAfter && limit == "" && health.Held(pods, &job.Job, d.Time).String() == "" {
		t.late[job.ID] = by
	}
}

func (t *jobProblems) report(d *diagnosis) {
	for _, problem := range slices.Sorted(maps.Keys(t.unserved)) {
		c := t.unserved[problem]
		what, remedy, _ := strings.Cut(problem, "; ")
		d.addJobs(severe, c, fmt.Sprintf("%s, so %s cannot run: %s", what, output.Plural(len(c.IDs), "job"), c), remedy)
	}
	if n := len(t.removed.IDs); n > 0 {
		d.addJobs(notice, &t.removed, fmt.Sprintf("%s still scheduled after removal from the job file: %s", jobtext.JobsAre(n), &t.removed), "delete them with belfry job delete, or with belfry job import FILE --prune")
	}
	if n := len(t.unreadable.IDs); n > 0 {
		d.addJobs(severe, &t.unreadable, fmt.Sprintf("this machine cannot interpret the definition of %s: %s", output.Plural(n, "job"), &t.unreadable), "fix the cause on the pods' machines, replace the jobs with belfry job add --replace, or delete them")
	}
	d.reportOverdue(t.late)
	if n := len(t.limited.IDs); n > 0 {
		level := notice
		if t.limitedLate {
			level = severe
		}
		d.addJobs(level, &t.limited, fmt.Sprintf("backpressure delays %s: %s", output.Plural(n, "job"), &t.limited), "belfry runs --live shows the runs that must end first")
	}
	d.reportStalledByClockJump(&t.ahead, t.until)
	d.checkEmpty()
	t.runs.report(d)
	if n := len(t.unbalanced.IDs); n > 0 {
		d.addJobs(severe, &t.unbalanced, fmt.Sprintf("the outcome counts of %s do not add up to the number of fire times: %s", output.Plural(n, "job"), &t.unbalanced), "this is a bug in belfry; please report it and include the output of belfry job get")
	}
}

func (d *diagnosis) missing(job *core.JobStatus, pods []core.Pod) string {
	return health.UnservedJob(pods, &job.Job, d.Time).String()
}

// overdue returns how long a job's next fire time has been waiting for a pod. It returns 0 if the
// job is waiting for its own previous run or for a migration.
func overdue(job *core.JobStatus, now time.Time) time.Duration {
	if job.Next.IsZero() || job.AwaitsMigration || len(job.Pending) > 0 && job.Overlap != core.OverlapAllow {
		return 0
	}
	return now.Sub(job.Due(job.Next))
}

// reportOverdue reports the overdue jobs, longest delay first.
func (d *diagnosis) reportOverdue(late map[string]time.Duration) {
	if len(late) == 0 {
		return
	}
	var c output.NameList
	for _, id := range slices.SortedFunc(maps.Keys(late), func(a, b string) int {
		if late[a] != late[b] {
			return int(max(-1, min(1, late[b]-late[a])))
		}
		return strings.Compare(a, b)
	}) {
		c.Add(id, fmt.Sprintf("%s for %v", id, explain.Round(late[id])))
	}
	d.addJobs(severe, &c, fmt.Sprintf("%s overdue although suitable pods are running: %s", jobtext.JobsAre(len(c.IDs)), &c),
		"run belfry why JOB to see the cause; usually the pods have no free workers, or have stopped claiming (see their logs)")
}
