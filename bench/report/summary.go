package report

import (
	"slices"

	"github.com/belfry-io/belfry/bench/figure"
)

// A headline is a row of the summary.
type headline struct {
	title   string
	of      []figure.Summary
	measure figure.Measure
	plus    figure.Measure // the server's part of the same resource, if the system has a server
}

// headlines returns the rows of the summary, including those without results.
func (d *Data) headlines() []headline {
	const burst, spread = arrival(false), arrival(true)
	base, ceiling, tasks := d.part(figure.Base), d.part(figure.Ceiling), d.taskLoad("")
	mostJobs := d.mostJobs()
	return append([]headline{
		{"lateness p99, daily jobs", plottable(d.part(figure.Daily)), figure.LateP99, ""},
		{"maximum triggers, burst", plottable(burst.among(ceiling)), figure.CeilingRate, ""},
		{"maximum triggers, spread", plottable(spread.among(ceiling)), figure.CeilingRate, ""},
		{"lateness p99, burst", plottable(burst.among(base)), figure.LateP99, ""},
		{"lateness p99, spread", plottable(spread.among(base)), figure.LateP99, ""},
		{"CPU per 1,000 triggers", plottable(base), figure.PodsCPU, figure.StoreCPU},
		{"triggers missing", plottable(base), figure.Missing, ""},
		{"triggers run twice", plottable(base), figure.Duplicates, ""},
		{"idle CPU", mostJobs, figure.IdlePodsCPU, figure.IdleStoreCPU},
		{"tasks scheduled for later", tasks, figure.TasksLater, ""},
		{"tasks submitted and run", tasks, figure.TasksNow, ""},
		{"submit to start p99", tasks, figure.TaskDelayP99, ""},
		{"recovery, killed pod", d.part(figure.TakeOver), figure.TakeOverMS, ""},
		{"recovery, frozen store", d.part(figure.Stall), figure.RecoveryMS, ""},
		{"changes, store alone", d.part(figure.Limit), figure.LimitRate, ""},
	}, d.taskLoadHeadlines()...)
}

// mostJobs returns the summaries for the largest number of jobs.
func (d *Data) mostJobs() []figure.Summary {
	all := workloads(d.part(figure.Jobs))
	if len(all) == 0 {
		return nil
	}
	return withWorkload(d.part(figure.Jobs), all[len(all)-1])
}

// taskLoadHeadlines returns the main results of the named task workloads.
func (d *Data) taskLoadHeadlines() []headline {
	results := []headline{
		{title: "tasks", measure: figure.TasksNow},
		{title: "tasks", measure: figure.TasksDrained},
		{title: "tasks", measure: figure.TasksEnqueued},
		{title: "tasks", measure: figure.TasksBatched},
		{title: "tasks", measure: figure.ExpiryRun},
		{title: "ordered tasks", measure: figure.OrderedRate},
		{title: "waiting task", measure: figure.WaitingBytes},
		{title: "finished task", measure: figure.FinishedBytes},
		{title: "wait p99", measure: figure.TaskDelayP99},
		{title: "urgent wait p99", measure: figure.UrgentWaitP99},
		{title: "utilization", measure: figure.WorkerUtilization},
		{title: "per task", measure: figure.GroupedRangeReads},
		{title: "store CPU per task", measure: figure.TaskStoreCPU},
		{title: "bytes per task", measure: figure.TaskBytesOut},
		{title: "idle traffic", measure: figure.IdleBytesOut},
	}
	var all []headline
	seen := map[string]bool{"": true}
	for _, w := range workloads(d.part(figure.Tasks)) {
		if seen[w.TaskLoad] {
			continue
		}
		seen[w.TaskLoad] = true
		for _, h := range results {
			h.title, h.of = w.TaskLoad+": "+h.title, d.taskLoad(w.TaskLoad)
			all = append(all, h)
		}
	}
	return all
}

// taskLoad returns the summaries of a named task workload, or of the mixed workload for "".
func (d *Data) taskLoad(name string) []figure.Summary {
	return slices.DeleteFunc(d.part(figure.Tasks), func(s figure.Summary) bool { return s.Workload.TaskLoad != name })
}

// cell returns the subject's median, or the reason why there is none.
func (h *headline) cell(subject figure.Subject) string {
	at := slices.IndexFunc(h.of, func(s figure.Summary) bool { return s.Subject.String() == subject.String() })
	if at < 0 {
		return notApplicable
	}
	s := h.of[at]
	switch v, there := s.Measures[h.measure]; {
	case there:
		info, _ := figure.Describe(h.measure)
		sum := v.Median + s.Measures[h.plus].Median
		if info.Unit == "1/s" && sum >= 1000 {
			sum = threeDigits(sum)
		}
		return quantity(sum, info.Unit)
	case len(s.Failed) > 0:
		return failedCell
	case len(s.LeftOut) > 0 && !s.Unsupported:
		return skippedCell
	}
	return notApplicable
}

// summary returns one table with the main results of all experiments.
func (d *Data) summary() *table { return headlineTable(d.headlines(), d.measuredSubjects(), d.label) }

// measuredSubjects returns the subjects that have results, with belfry first.
func (d *Data) measuredSubjects() []figure.Subject {
	var subjects []figure.Subject
	for _, s := range slices.Concat(firstPerSubject(measured(d.Summaries))) {
		subjects = append(subjects, s.Subject)
	}
	return subjects
}

// headlineTable returns a table with a column for each subject. It omits rows without results.
func headlineTable(rows []headline, subjects []figure.Subject, label func(figure.Subject) string) *table {
	t := &table{Heads: []string{""}}
	for _, s := range subjects {
		t.Heads = append(t.Heads, label(s))
	}
	for _, h := range rows {
		row := []string{h.title}
		for _, s := range subjects {
			row = append(row, h.cell(s))
		}
		t.add(row)
	}
	return t
}
