package benchreport

import (
	"fmt"
	"slices"

	"github.com/belfry-io/belfry/bench/figure"
)

// A headline is a row of the main results.
type headline struct {
	topic, title string
	of           []summary
	measure      figure.Measure
}

// mainTable returns the main results for jobs, tasks, the network workload and sizing, with belfry in
// the first columns.
func (r *Report) mainTable(title string) *table {
	t := &table{title: title}
	columns := slices.Concat(firstPerSubject(r.summaries))
	for _, s := range columns {
		s.subject.Store = storeLabel(s.subject)
		t.heads = append(t.heads, r.label(s.subject))
	}
	for _, h := range slices.Concat(r.jobHeadlines(), r.taskHeadlines(), r.sizingHeadlines()) {
		x := row{topic: h.topic, title: h.title}
		for _, s := range columns {
			x.cells = append(x.cells, summaryOf(h.of, s.subject).mainCell(h.measure))
		}
		t.rows = append(t.rows, x)
	}
	return t
}

func (r *Report) jobHeadlines() []headline {
	daily, base := likeFirst(r.part(figure.Daily)), r.part(figure.Base)
	own, others := firstPerSubject(likeFirst(bursts(base)))
	w := firstWorkload(slices.Concat(daily, base))
	topic := fmt.Sprintf("Jobs: %s, %s triggers/s", w.PodsText(), number(w.Rate()))
	return []headline{
		{topic, "burst lateness p99, default claim", slices.Concat(daily, others), figure.LateP99},
		{topic, "burst lateness p99, claim ahead", own, figure.LateP99},
		{topic, "spread lateness p99 (belfry: ahead)", likeFirst(evenlySpread(base)), figure.LateP99},
		{topic, "CPU per 1,000 triggers (belfry: ahead)", likeFirst(base), figure.PodsCPU},
		{topic, fmt.Sprintf("max. burst rate, p99<%d ms (belfry: ahead)", figure.HeldP99), likeFirst(bursts(r.part(figure.Ceiling))), figure.CeilingRate},
	}
}

func (r *Report) taskHeadlines() []headline {
	var all []headline
	add := func(topic, load string, measures ...figure.Measure) {
		of := r.taskLoad(load)
		for _, m := range measures {
			info, _ := figure.Describe(m)
			if load != "size" && load != figure.NetworkLoad {
				info.Title = firstWorkload(of).PodsText() + ": " + info.Title
			}
			all = append(all, headline{topic, info.Title, of, m})
		}
	}
	add("Tasks", "", figure.TasksNow, figure.TasksLater, figure.TaskDelayP50, figure.TaskDelayP99)
	add("Tasks", "submit", figure.TasksNow)
	add("Tasks", "drain", figure.TasksDrained)
	add("Tasks", "enqueue", figure.TasksEnqueued)
	add("Tasks", "batch", figure.TasksBatched)
	add("Tasks", "size", figure.WaitingBytes, figure.FinishedBytes)
	add("Tasks with a round trip of 1 ms", figure.NetworkLoad,
		figure.RoundTrip, figure.EnqueueP50, figure.EnqueueP99, figure.TaskDelayP50, figure.TaskDelayP99, figure.OrderedRate)
	return all
}

// sizingHeadlines returns the results for the largest number of jobs.
func (r *Report) sizingHeadlines() []headline {
	sweep := r.part(figure.Jobs)
	slices.SortStableFunc(sweep, func(a, b summary) int { return b.workload.Jobs - a.workload.Jobs })
	of, w := likeFirst(sweep), firstWorkload(sweep)
	topic := fmt.Sprintf("Sizing: %s, %s jobs", w.PodsText(), number(float64(w.Jobs)))
	return []headline{
		{topic, "idle CPU of all pods, of one core", of, figure.IdlePodsCPU},
		{topic, "idle CPU of the servers, of one core", of, figure.IdleStoreCPU},
		{topic, fmt.Sprintf("memory of a pod at %s triggers/s", number(w.Rate())), of, figure.PodMemory},
	}
}

// mainValue returns the median of a measure, and false if there is none. It adds the server's CPU time
// to that of the pods, so that an embedded store is comparable.
func (s summary) mainValue(m figure.Measure) (float64, bool) {
	v := s.spread(m)
	if m == figure.PodsCPU {
		v.median += s.spread(figure.StoreCPU).median
	}
	return v.median, v.known
}

// mainCell returns the main value of a measure, or the reason why there is none.
func (s summary) mainCell(m figure.Measure) string {
	switch v, ok := s.mainValue(m); {
	case ok:
		info, _ := figure.Describe(m)
		if info.Unit == "1/s" && v >= 1000 {
			v = threeDigits(v)
		}
		return quantity(v, info.Unit)
	case slices.ContainsFunc(s.runs, failed):
		return failedCell
	case slices.ContainsFunc(s.runs, skipped):
		return skippedCell
	}
	return notApplicable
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
