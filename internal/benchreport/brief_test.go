package benchreport

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/bench/figure"
)

// keyFiguresForTest returns results of belfry and another scheduler, with a note, an unsupported
// workload, a skipped run and a failure.
func keyFiguresForTest() *figure.File {
	redis := figure.Subject{Name: "belfry", Store: "redis-always"}
	cron := figure.Subject{Name: "cron", Store: "redis", Settings: []figure.Fact{{Name: "appendonly", Value: "no"}, {Name: "save"}}}
	jobs, tasks := figure.Workload{Pods: 4, Jobs: 1000, EverySeconds: 1}, figure.Workload{Pods: 4, Tasks: 9}
	network := figure.Workload{Pods: 4, TaskLoad: figure.NetworkLoad}
	return &figure.File{Machine: figure.Machine{Cores: 2, OS: "linux", Go: "go1", DiskSyncMS: 0.25}, Figures: []figure.Figure{
		{Subject: redis, Part: figure.Daily, Workload: jobs, Measures: figure.Measures{figure.LateP99: 17}},
		{Subject: redis, Part: figure.Base, Workload: jobs, Measures: figure.Measures{figure.LateP99: 2}, Notes: []string{"a detail"}},
		{Subject: cron, Part: figure.Base, Workload: jobs, Measures: figure.Measures{figure.LateP99: 99, figure.Duplicates: 3}},
		{Subject: redis, Part: figure.Ceiling, Workload: jobs, LeftOut: "no time"},
		{Subject: redis, Part: figure.Tasks, Workload: tasks, Measures: figure.Measures{figure.TasksNow: 16_312}},
		{Subject: cron, Part: figure.Tasks, Workload: tasks, LeftOut: "no tasks", Unsupported: true},
		{Subject: redis, Part: figure.Tasks, Workload: network, Measures: figure.Measures{figure.OrderedRate: 250}},
		{Subject: redis, Part: figure.Jobs, Workload: jobs, Failed: "no server"},
	}}
}

func TestBrief(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	const want = `2 cores, linux, go1, disk sync 250 µs

                                             belfry            cron
                                              redis           redis
                                       fsync always  no persistence
  Jobs: 4 pods, 1,000 triggers/s
    burst lateness p99, default claim         17 ms           99 ms
    burst lateness p99, claim ahead            2 ms             n/a
  Tasks
    4 pods: submitted and run              16,300/s             n/a
  Tasks with a round trip of 1 ms
    one ordered group                         250/s             n/a
note: 1 of 8 runs were skipped, first belfry, redis-always, ceiling: no time
note: cron, redis, base: 0 missing, 3 duplicate or unexpected executions
note: belfry, redis-always, jobs: failed: no server
`
	if err := Of(keyFiguresForTest()).WriteBrief(&text); err != nil || text.String() != want {
		t.Errorf("got %v\n%swant\n%s", err, &text, want)
	}
}

// TestPictureShowsTheDefaultClaimFirst also checks that the chart has the task throughput.
func TestPictureShowsTheDefaultClaimFirst(t *testing.T) {
	t.Parallel()
	svg := Of(keyFiguresForTest()).chart()
	for _, want := range []string{">17.0 (ahead: 2.0)<", ">16,300<", ">redis, no persistence<", "disk sync 250 µs"} {
		if !strings.Contains(svg, want) {
			t.Errorf("%q is not in\n%s", want, svg)
		}
	}
}
