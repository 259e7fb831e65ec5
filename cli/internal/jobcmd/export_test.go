package jobcmd

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/client"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/jobfile"
)

// TestImportRunsUnfinishedTasksOnce exports a task in each state, and imports the file twice into
// another store after all start times have long passed.
func TestImportRunsUnfinishedTasksOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		exported, warnings := exportTasks(t, func() { time.Sleep(time.Minute) })
		if want := "warning: the export omits task work~running-once, which has started and must not run twice; let it finish\n" +
			"warning: the export omits 1 failed task; see belfry task list --failed\n"; warnings != want {
			t.Errorf("got the warnings %q, want %q", warnings, want)
		}
		file, err := jobfile.Read("export", exported)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * 24 * time.Hour)
		var mu sync.Mutex
		ran := map[string]int{}
		s, stop := clitest.StartPod(t, memory.New(), "new", func(_ context.Context, run core.Run) error {
			mu.Lock()
			defer mu.Unlock()
			ran[stateOf(&run)]++
			return nil
		})
		for range 2 {
			for r, err := range s.PutAll(t.Context(), file.Jobs, core.PutOptions{Progress: file.Progress}) {
				if err = errors.Join(err, r.Err); err != nil {
					t.Error(err)
				}
			}
			time.Sleep(time.Minute)
		}
		stop()
		want := map[string]int{"later": 1, "retrying": 1, "snoozed": 1, "running": 1, "limited": 1, "run-with": 1}
		if !maps.Equal(ran, want) {
			t.Errorf("the imported tasks ran %v times, want %v", ran, want)
		}
	})
}

func stateOf(run *core.Run) string { return strings.Trim(string(run.Payload.Bytes()), `"`) }

// exportTasks brings tasks into the states that their payloads name, and exports them.
func exportTasks(t *testing.T, settle func()) (exported *bytes.Buffer, warnings string) {
	t.Helper()
	release := make(chan struct{})
	s, stop := clitest.StartPod(t, memory.New(), "old", func(_ context.Context, run core.Run) error {
		switch stateOf(&run) {
		case "retrying", "failed", "run-with":
			return errors.New("no luck")
		case "snoozed":
			return core.Snooze(time.Hour)
		case "running", "running-once":
			<-release
		}
		return nil
	})
	defer stop()
	defer close(release)
	retry, rate := core.Retry{Max: 1, Delay: time.Hour}, core.Rate{Starts: 1, Per: time.Hour}
	for _, task := range []core.Task{
		{ID: "succeeded", Group: "g", GroupRate: rate},
		{ID: "limited", Group: "g", GroupRate: rate, At: time.Now().Add(10 * time.Second)},
		{ID: "later", At: time.Now().Add(time.Hour)},
		{ID: "retrying", Retry: retry},
		{ID: "failed", AtMostOnce: true},
		{ID: "snoozed"},
		{ID: "running"},
		{ID: "running-once", AtMostOnce: true},
	} {
		if _, err := core.Kind[string]("work").Enqueue(t.Context(), s, task.ID, task); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Put(t.Context(), core.Job{ID: "template", Handler: "work", Schedule: core.Manual(), Retry: retry}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.RunWith(t.Context(), "template", core.JSON("run-with")); err != nil {
		t.Fatal(err)
	}
	settle()
	var stderr strings.Builder
	exported = new(bytes.Buffer)
	x := &exporter{file: jobfile.NewWriter(exported, jobfile.YAML), warnings: &stderr, progress: new(cmdutil.Progress)}
	if err := x.export(t.Context(), client.FromScheduler(s), core.JobQuery{}); err != nil {
		t.Fatal(err)
	}
	return exported, stderr.String()
}
