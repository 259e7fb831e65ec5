package jobcmd

import (
	"bytes"
	"context"
	"errors"
	"strings"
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

// TestExportOmitsTasks exports a store that has a task in each state.
func TestExportOmitsTasks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		exported, warnings := exportTasks(t, func() { time.Sleep(time.Minute) })
		read, err := jobfile.Read("export", exported)
		if err != nil || len(read.Jobs) != 1 || read.Jobs[0].ID != "template" || warnings != "" {
			t.Errorf("the export has the content %v, the error %v and the warnings %q", read, err, warnings)
		}
	})
}

func TestExportDoesNotRepeatAnOverdueJob(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, err := core.New(memory.New(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Put(t.Context(), core.Job{ID: "once", Schedule: core.At(time.Now().Add(time.Second))}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		var exported, warnings strings.Builder
		x := &exporter{file: jobfile.NewWriter(&exported, jobfile.YAML), warnings: &warnings, progress: new(cmdutil.Progress)}
		if err := x.export(t.Context(), client.FromScheduler(s), core.JobQuery{}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(exported.String(), "due:") || !strings.Contains(warnings.String(), "once has queued runs") {
			t.Errorf("the export is\n%s\nwith the warnings %q", &exported, &warnings)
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
