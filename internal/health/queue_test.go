package health

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

func TestStalledTasksTakeTheirCountsFromTheQueues(t *testing.T) {
	t.Parallel()
	now := time.Now()
	late := now.Add(-time.Minute)
	judge := Judge{Now: now, Pods: []core.Pod{{Beat: now, Queues: []string{"mail"}, Handlers: []string{"send", "bounce"}}}}
	sampled := func(handler string) core.OverdueTasks {
		return core.OverdueTasks{Oldest: core.JobStatus{Job: core.Job{ID: handler + "~1", Handler: handler, Queue: "mail"}, Next: late}, Count: 300}
	}
	overdue := []core.OverdueTasks{sampled("send"), sampled("bounce"), sampled("old")}
	mail := core.QueueStatus{
		Name: "mail", Pods: 1, Ready: 90_000, Runnable: 90_000, OldestReady: late,
		Unserved: []core.UnservedTasks{{Handler: "hidden", Tasks: 207}, {Handler: "old", Tasks: 5000}},
	}
	bound := mail
	bound.AtLeast = true
	for name, c := range map[string]struct {
		queues []core.QueueStatus
		want   []string
	}{
		"no status":    {nil, []string{"overdue 600 false", "unserved 300 false"}},
		"counted":      {[]core.QueueStatus{mail}, []string{"overdue 84793 true", "unserved 5000 true", "unserved 207 true"}},
		"lower bounds": {[]core.QueueStatus{bound}, []string{"overdue 84793 false", "unserved 5000 false", "unserved 207 false"}},
		"just due":     {[]core.QueueStatus{{Name: "new", Ready: 1, OldestReady: now}}, []string{"overdue 600 false", "unserved 300 false"}},
	} {
		var got []string
		for _, s := range judge.StalledTasks(overdue, c.queues) {
			got = append(got, fmt.Sprint(s.State, " ", s.Count, " ", s.Counted))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFailedTasksBeyondTheLimit(t *testing.T) {
	t.Parallel()
	queues := []core.QueueStatus{{Failed: 8}, {Failed: 12}}
	if n, counted := FailedTasks(10, 10, queues); n != 20 || !counted {
		t.Errorf("with queues: %d, %v", n, counted)
	}
	if n, counted := FailedTasks(10, 10, nil); n != 10 || counted {
		t.Errorf("without queues: %d, %v", n, counted)
	}
}
