package report

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/bench/figure"
)

// A keyTable holds the main results of one topic, as the brief output and report.md show them.
type keyTable struct {
	title string
	rows  []headline
}

// keyTables returns the tables of all topics, including those without results.
func (d *Data) keyTables() []keyTable {
	return []keyTable{d.jobsTable(), d.tasksTable(), d.networkTable(), d.sizingTable()}
}

// firstWorkload returns the workload of the first summary, or the zero value if there is none.
func firstWorkload(of []figure.Summary) figure.Workload {
	if len(of) == 0 {
		return figure.Workload{}
	}
	return of[0].Workload
}

// podsText returns the number of pods in the first summary, with its noun.
func podsText(of []figure.Summary) string {
	if pods := firstWorkload(of).Pods; pods != 1 {
		return fmt.Sprint(pods, " pods")
	}
	return "1 pod"
}

func (d *Data) jobsTable() keyTable {
	const burst, spread = arrival(false), arrival(true)
	daily, base := plottable(d.part(figure.Daily)), d.part(figure.Base)
	own, others := firstPerSubject(plottable(burst.among(base)))
	maximum := plottable(burst.among(d.part(figure.Ceiling)))
	all := slices.Concat(daily, base)
	return keyTable{
		title: fmt.Sprintf("Jobs: %s, %s triggers/s", podsText(all), number(firstWorkload(all).Rate())),
		rows: []headline{
			{"burst lateness p99, default claim", slices.Concat(daily, others), figure.LateP99, ""},
			{"burst lateness p99, claim ahead", own, figure.LateP99, ""},
			{"spread lateness p99 (belfry: ahead)", plottable(spread.among(base)), figure.LateP99, ""},
			{"CPU per 1,000 triggers (belfry: ahead)", plottable(base), figure.PodsCPU, figure.StoreCPU},
			{fmt.Sprintf("max. burst rate, p99<%d ms (belfry: ahead)", figure.HeldP99), maximum, figure.CeilingRate, ""},
		},
	}
}

func (d *Data) tasksTable() keyTable {
	row := func(load string, m figure.Measure) headline {
		of := d.taskLoad(load)
		info, _ := figure.Describe(m)
		if m == figure.WaitingBytes || m == figure.FinishedBytes {
			return headline{title: info.Title, of: of, measure: m}
		}
		return headline{title: podsText(of) + ": " + info.Title, of: of, measure: m}
	}
	return keyTable{title: "Tasks", rows: []headline{
		row("", figure.TasksNow),
		row("", figure.TasksLater),
		row("", figure.TaskDelayP50),
		row("", figure.TaskDelayP99),
		row("submit", figure.TasksNow),
		row("drain", figure.TasksDrained),
		row("enqueue", figure.TasksEnqueued),
		row("batch", figure.TasksBatched),
		row("size", figure.WaitingBytes),
		row("size", figure.FinishedBytes),
	}}
}

func (d *Data) networkTable() keyTable {
	of := d.taskLoad(figure.NetworkLoad)
	t := keyTable{title: "Tasks with a round trip of 1 ms"}
	for _, m := range []figure.Measure{
		figure.RoundTrip, figure.EnqueueP50, figure.EnqueueP99, figure.TaskDelayP50, figure.TaskDelayP99, figure.OrderedRate,
	} {
		info, _ := figure.Describe(m)
		t.rows = append(t.rows, headline{title: info.Title, of: of, measure: m})
	}
	return t
}

func (d *Data) sizingTable() keyTable {
	of := d.mostJobs()
	w := firstWorkload(of)
	return keyTable{
		title: fmt.Sprintf("Sizing: %s, %s jobs", podsText(of), number(float64(w.Jobs))),
		rows: []headline{
			{"idle CPU of all pods, of one core", of, figure.IdlePodsCPU, ""},
			{"idle CPU of the servers, of one core", of, figure.IdleStoreCPU, ""},
			{fmt.Sprintf("memory of a pod at %s triggers/s", number(w.Rate())), of, figure.PodMemory, ""},
		},
	}
}

// subjects returns those of all that have a result in the table.
func (k keyTable) subjects(all []figure.Subject) []figure.Subject {
	return slices.DeleteFunc(slices.Clone(all), func(s figure.Subject) bool {
		return !slices.ContainsFunc(k.rows, func(h headline) bool { return h.cell(s) != notApplicable })
	})
}

// keyTable formats the results of the given subjects.
func (d *Data) keyTable(k keyTable, subjects []figure.Subject) *table {
	return headlineTable(k.rows, subjects, func(s figure.Subject) string {
		s.Store = storeLabel(s)
		return d.label(s)
	})
}

// storeLabel returns the name of the subject's store. For Redis it adds the persistence, because the
// results depend on it.
func storeLabel(s figure.Subject) string {
	has := func(name, value string) bool {
		return slices.Contains(s.Settings, figure.Fact{Name: name, Value: value})
	}
	switch {
	case s.Store == "redis-always":
		return "redis, fsync always"
	case s.Store == "redis-aof":
		return "redis, fsync everysec"
	case s.Store == "redis" && has("appendonly", "no") && has("save", ""):
		return "redis, no persistence"
	}
	return s.Store
}
