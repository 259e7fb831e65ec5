package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
)

// The tests in this file check what commands do within a given time. The scripts cannot check that,
// because they run in real time.

func TestPodRunsForItsDuration(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, log := filepath.Join(dir, "jobs.yaml"), filepath.Join(dir, "evidence")
	jobs := "jobs:\n"
	for i := range 10 { // with few jobs, the random assignment can give all runs to one pod
		jobs += fmt.Sprintf("- {id: j%d, handler: record, schedule: every 1s}\n", i)
	}
	if err := os.WriteFile(file, []byte(jobs), 0o600); err != nil {
		t.Fatal(err)
	}
	withFleet(t, 0, nil, func(f *virtualFleet) {
		leader := "pod --name leader --jobs-file " + file + " --evidence " + log
		var other sync.WaitGroup
		other.Go(func() { f.run(0, "pod --name other --for 6s --evidence "+log) })
		f.run(0, leader+" --for 4s")
		other.Wait()
		f.run(0, "analyze "+log, "Total executions: 40\n", "Number of pods: 2\n", "!FAIL")

		began := time.Now()
		f.run(0, leader+" --for 3s --settle 10s")
		if took := time.Since(began).Round(time.Second); took < 15*time.Second || took > 18*time.Second {
			f.t.Errorf("the pod ran for %v, want the lead-in of 2s, --for, --settle and a drain of up to 3s", took)
		}
		f.run(0, "analyze "+log, "Total executions: 30\n", "!FAIL")
	})
}

func TestFollowPrintsEachAttempt(t *testing.T) {
	t.Parallel()
	fail := func(_ context.Context, run core.Run) error {
		fmt.Fprintf(run.Output(), "connecting\nattempt %d: no route\n", run.Attempt)
		return errors.New("broken")
	}
	withFleet(t, 1, fail, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --schedule manual --retry-max 1 --retry-delay 10s")
		f.run(4, "job run a --follow",
			"attempt 1 failed after 0s on p000: broken\n  connecting\n  attempt 1: no route\nattempt 2 starts in ",
			"attempt 2 failed after 0s on p000: broken\n  connecting\n  attempt 2: no route\n", "!attempt 3")
	})
}

func TestRunsFollowStartsWithPastOutcomes(t *testing.T) {
	t.Parallel()
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 1s --max-runs 5")
		time.Sleep(time.Minute)
		if out := f.run(0, "runs a --follow --for 3s --limit 2"); strings.Count(out, " succeeded ") != 2 {
			f.t.Errorf("want two outcomes:\n%s", out)
		}
		if out := f.run(0, "runs a -f --for 3s --limit 1 -o yaml"); strings.Count(out, "\nkind: succeeded\n") != 1 {
			f.t.Errorf("want one outcome:\n%s", out)
		}
	})
}
