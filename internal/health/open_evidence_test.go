package health

import (
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/core/admin"
)

func TestStallEndsWithASuccessThatItsCheckCouldNotSee(t *testing.T) {
	t.Parallel()
	seen := time.Date(2030, time.January, 1, 0, 0, 0, 0, time.UTC)
	task := core.JobStatus{ID: "work~1", Queue: "q", Handler: "work"}
	stall := admin.OpenProblem{Kind: string(TasksStalled), Subject: TasksName(&task), Queue: "q", Handler: "work", Seen: seen}
	for before, want := range map[time.Duration]bool{0: true, time.Second: true, time.Minute: false} {
		c := &Cluster{Survey: &admin.Survey{
			OverdueTasks: []admin.OverdueTasks{{Oldest: task, Count: 4}},
			Activity:     []admin.Activity{{Session: "s", Queue: "q", Handler: "work", Tasks: true, Succeeded: seen.Add(-before)}},
		}}
		c.Now, c.Pods = seen.Add(15*time.Second), []core.Pod{{Session: "s", Queues: []string{"q"}, Handlers: []string{"work"}}}
		if got := c.hasEnded(&stall); got != want {
			t.Errorf("after a success %v before the check, the stall has ended: %v, want %v", before, got, want)
		}
	}
}
