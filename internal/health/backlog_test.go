package health

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
	"github.com/belfry-io/belfry/core/admintype"
)

func TestStalledTasksTakeTheirCountsFromTheQueues(t *testing.T) {
	t.Parallel()
	now := time.Now()
	late := now.Add(-2 * time.Minute)
	survey := &admin.Survey{Now: now, Pods: []core.Pod{{Beat: now, Queues: []string{"mail"}, Handlers: []string{"send", "bounce"}}}}
	sampled := func(handler string) admin.OverdueTasks {
		return admin.OverdueTasks{Oldest: core.JobStatus{Job: core.Job{ID: handler + "~1", Handler: handler, Queue: "mail"}, Next: late}, Count: 300, Since: late}
	}
	survey.OverdueTasks = []admin.OverdueTasks{sampled("send"), sampled("bounce"), sampled("old")}
	mail := core.QueueStatus{
		Name: "mail", Pods: 1, Ready: 90_000, Runnable: 90_000, OldestReady: late,
		ReadyByHandler: []admintype.ReadyTasks{{Oldest: "send~1", Tasks: 84_493, Since: late}, {Oldest: "bounce~1", Tasks: 300, Since: late}},
		Unserved:       []admintype.UnservedTasks{{Handler: "hidden", Tasks: 207}, {Handler: "old", Tasks: 5000}},
	}
	bound := mail
	bound.AtLeast = true
	for name, c := range map[string]struct {
		queues []core.QueueStatus
		want   []string
	}{
		"no status":    {[]core.QueueStatus{}, []string{"tasks-stalled 300 false", "tasks-unserved 300 false", "tasks-stalled 300 false"}},
		"counted":      {[]core.QueueStatus{mail}, []string{"tasks-stalled 300 true", "tasks-unserved 207 true", "tasks-unserved 5000 true", "tasks-stalled 84493 true"}},
		"lower bounds": {[]core.QueueStatus{bound}, []string{"tasks-stalled 300 false", "tasks-unserved 207 false", "tasks-unserved 5000 false", "tasks-stalled 84493 false"}},
		"just due":     {[]core.QueueStatus{{Name: "new", Ready: 1, OldestReady: now, Unserved: []admintype.UnservedTasks{{Handler: "send", Tasks: 1}}}}, []string{"tasks-stalled 300 false", "tasks-unserved 300 false", "tasks-stalled 300 false"}},
	} {
		var got []string
		cluster := NewCluster(survey)
		cluster.Queues = c.queues
		if err := cluster.ReadTasks(t.Context(), nil); err != nil { // the survey has all examples
			t.Fatal(err)
		}
		for _, p := range cluster.TaskProblems() {
			got = append(got, fmt.Sprint(p.Kind, " ", p.Count, " ", !p.AtLeast))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFailedTasksBeyondTheLimit(t *testing.T) {
	t.Parallel()
	c := Cluster{Survey: &admin.Survey{}, FailedTasks: MaxFailedTasks}
	if p := c.failedTasks(); p.Count != MaxFailedTasks || !p.AtLeast {
		t.Errorf("without queues: %+v", p)
	}
	c.Queues = []core.QueueStatus{{Failed: 8000}, {Failed: 12_000}}
	if p := c.failedTasks(); p.Count != 20_000 || p.AtLeast {
		t.Errorf("with queues: %+v", p)
	}
}

func TestTasksThatNeedAFeatureAreUnservedBesideADrainingBacklog(t *testing.T) {
	t.Parallel()
	now := time.Now()
	pods := []core.Pod{{Beat: now, Queues: []string{"mail"}, Handlers: []string{"send"}}}
	served := admin.OverdueTasks{
		Oldest: core.JobStatus{Job: core.Job{ID: "send~1", Handler: "send", Queue: "mail"}},
		Count:  300, Since: now.Add(-10 * time.Second),
	}
	for _, sample := range [][]admin.OverdueTasks{nil, {served}} {
		c := NewCluster(&admin.Survey{Now: now, Pods: pods, OverdueTasks: sample})
		c.Queues = []core.QueueStatus{{Name: "mail", Pods: 1, Unserved: []admintype.UnservedTasks{{Handler: "send", Feature: "ordered", Tasks: 7}}}}
		want := QueueReports(c.Queues)[0].Problems[0]
		if got := c.TaskProblems(); len(got) != 1 || got[0].Kind != TasksUnserved || got[0].Count != want.Tasks || got[0].Cause != want.Problem {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
