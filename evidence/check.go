package evidence

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Options holds the timing tolerances for [Check] and [CheckAll]. A field that is zero uses its
// default value. A nil *Options uses the defaults for all fields.
type Options struct {
	// Skew is the maximum clock difference between two pods, or between a pod and its backend. A
	// run is reported as early only if it starts more than Skew before its fire time. If two start
	// times differ by no more than Skew, their order is treated as unknown.
	//
	// The default is 10 ms, which suits pods on one machine. For several machines, set Skew to the
	// accuracy of their clock synchronization. A negative value allows no skew.
	Skew time.Duration

	// Settle is the grace period after a fire time. A run is not reported as missing during this
	// period, so that it has time to start, finish and be logged. The default is 2 s. Increase
	// Settle if jobs take longer.
	Settle time.Duration

	// Window is the threshold for near-duplicate runs. If a job starts twice within this duration,
	// the starts are reported as nearly simultaneous. The default is 1 s.
	Window time.Duration
}

const (
	defaultSkew   = 10 * time.Millisecond
	defaultSettle = 2 * time.Second
	defaultWindow = time.Second
)

func (o *Options) withDefaults() Options {
	v := *cmp.Or(o, &Options{})
	v.Skew = max(cmp.Or(v.Skew, defaultSkew), 0)
	v.Settle = cmp.Or(max(v.Settle, 0), defaultSettle)
	v.Window = cmp.Or(max(v.Window, 0), defaultWindow)
	return v
}

// Check verifies the latest test run in ev. It ignores executions that belong to earlier test runs.
//
// The "now" argument should be the time just before ev was loaded. To get that time, call
// [time.Now] and then [Read].
func Check(ev *Evidence, now time.Time, opts *Options) Report {
	if len(ev.Runs) == 0 {
		return checkRun(ev, -1, ev.Executions, nil, now, opts.withDefaults())
	}
	last := len(ev.Runs) - 1
	return checkRun(ev, last, assignRecords(ev.Runs, ev.Executions)[last], assignIdle(ev.Runs, ev.Idle)[last], now, opts.withDefaults())
}

// CheckAll checks every test run in ev and returns the reports, oldest first. If ev has no test
// runs, CheckAll returns the single report that [Check] produces.
func CheckAll(ev *Evidence, now time.Time, opts *Options) []Report {
	if len(ev.Runs) == 0 {
		return []Report{Check(ev, now, opts)}
	}
	records, idle := assignRecords(ev.Runs, ev.Executions), assignIdle(ev.Runs, ev.Idle)
	reports := make([]Report, len(ev.Runs))
	for i := range ev.Runs {
		reports[i] = checkRun(ev, i, records[i], idle[i], now, opts.withDefaults())
	}
	return reports
}

// checkRun checks test run i of ev. An index of -1 means that ev has no test runs.
func checkRun(ev *Evidence, i int, records []Record, idle []IdleFile, now time.Time, opts Options) Report {
	rep := Report{Now: now.UTC(), Skew: opts.Skew, Settle: opts.Settle, Torn: ev.Torn}
	var run Run
	var later []Run
	if i >= 0 {
		run, later = ev.Runs[i], ev.Runs[i+1:]
	} else {
		rep.violate(Violation{Check: CheckNothing, Detail: "there is no jobs.json, so nothing says what should have run; start one pod with --jobs-file and --for, or write the file"})
	}
	rep.Run, rep.Started = run.ID, run.Started
	rep.Live = i >= 0 && !now.After(run.end().Add(opts.Settle))
	rep.checkJobs(&run, later, records, ev.Accounts, &opts)
	rep.checkPods(&run, ev.Sessions, records, idle)
	rep.checkFiles(ev)
	rep.Lateness = measure(records)
	if i >= 0 && rep.Low+len(rep.Accounted) == 0 {
		rep.violate(Violation{Check: CheckNothing, Detail: "no trigger was due, so nothing was checked; try again in a few seconds, or look at from and to in jobs.json"})
	}
	return rep
}

// checkJobs runs the per-job checks.
func (rep *Report) checkJobs(run *Run, later []Run, records []Record, accounts []Account, opts *Options) {
	byJob := make(map[string][]Account)
	for _, a := range accounts {
		byJob[a.Job] = append(byJob[a.Job], a)
	}
	for _, s := range rep.jobLogs(run, later, records, opts) {
		missing, accounted := explain(checkMissing(s), byJob[s.id])
		rep.Accounted = append(rep.Accounted, accounted...)
		found := slices.Concat(
			checkTwice(s),
			checkNear(s, opts.Window),
			missing,
			checkUnexpected(s),
			checkEarly(s, opts.Skew),
			checkTokens(s, opts.Skew),
		)
		rep.Violations = append(rep.Violations, found...)
		line := JobReport{Job: s.id, Executions: len(s.records)}
		line.count(s, rep.Now)
		line.Expected -= len(accounted)
		line.OK = len(found) == 0 && line.inRange()
		rep.Jobs = append(rep.Jobs, line)
		rep.Executions += line.Executions
		rep.Low += line.Expected
		rep.High += line.Most
	}
}

// jobLogs groups the records by job. The result lists the test run's jobs in their original order,
// followed by any other jobs sorted by name.
func (rep *Report) jobLogs(run *Run, later []Run, records []Record, opts *Options) []*jobLog {
	byJob := make(map[string][]Record)
	for _, r := range records {
		byJob[r.Job] = append(byJob[r.Job], r)
	}
	var jobLogs []*jobLog
	for _, j := range run.Jobs {
		p, err := makePlan(j, later, byJob[j.Job], rep.Now, opts.Settle)
		if err != nil {
			rep.violate(Violation{Check: CheckNothing, Job: j.Job, Detail: err.Error()})
			p = &plan{job: j}
		}
		jobLogs = append(jobLogs, &jobLog{id: j.Job, plan: p, records: byJob[j.Job]})
		delete(byJob, j.Job)
	}
	for _, id := range slices.Sorted(maps.Keys(byJob)) {
		jobLogs = append(jobLogs, &jobLog{id: id, records: byJob[id]})
	}
	for _, s := range jobLogs {
		sortByStart(s.records)
	}
	return jobLogs
}

// count computes the allowed range for the number of executions. The minimum is one execution per
// due fire time. The maximum is one per fire time that has passed, plus manual triggers and later
// attempts.
func (l *JobReport) count(s *jobLog, now time.Time) {
	extra := 0
	for i := range s.records {
		r := &s.records[i]
		if !r.Nominal.IsZero() || r.Attempt > 1 {
			extra++
		}
		if r.Start.After(now) { // executed while the log was being read
			now = r.Start
		}
	}
	if s.plan == nil {
		return
	}
	l.Schedule = s.plan.job.Schedule
	l.Expected = s.plan.due
	l.Most = s.plan.until(now) + extra
}

// checkFiles reports all unreadable lines, regardless of which test run they belong to.
func (rep *Report) checkFiles(ev *Evidence) {
	for _, u := range ev.Unreadable {
		rep.violate(Violation{Check: CheckReadable, Files: []string{fmt.Sprintf("%s:%d", u.File, u.Line)}, Detail: fmt.Sprintf("%s:%d: %s", u.File, u.Line, u.Reason)})
	}
}

func (rep *Report) violate(v Violation) { rep.Violations = append(rep.Violations, v) }
