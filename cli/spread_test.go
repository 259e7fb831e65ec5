package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// A starvingStore hides all due jobs from its pod, whose session stays alive.
type starvingStore struct{ core.Store }

func (starvingStore) Due(context.Context, core.DueQuery) ([]core.Record, error) { return nil, nil }

// testSpread runs a workload in simulated time, on healthy pods and with the second and third
// connections to the store starved. The workload runs its commands with belfry, and the last one must
// print a report.
func testSpread(t *testing.T, workload func(belfry func(command string), dir string)) {
	t.Helper()
	for name, c := range map[string]struct {
		starved []int64 // the numbers of the connections
		code    int
		want    string
	}{
		"healthy": {nil, ExitOK, "PASS: No duplicate executions"},
		"starved": {[]int64{2, 3}, ExitFailed, "FAIL: Pods that took no part"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				store := memory.New()
				var connections, code atomic.Int64
				open := func(context.Context, string) (core.Store, error) {
					if slices.Contains(c.starved, connections.Add(1)) {
						return starvingStore{store.Connect()}, nil
					}
					return store.Connect(), nil
				}
				var out syncbuf.Buffer
				config := Config{Backends: backend.Openers{"test": open}, Stdout: &out, Stderr: &out}
				workload(func(command string) { code.Store(int64(Main(t.Context(), strings.Fields(command), config))) }, t.TempDir())
				if text := out.String(); int(code.Load()) != c.code || !strings.Contains(text, c.want) || !strings.Contains(text, "No trigger missing (30 due)") {
					t.Errorf("exit code %d, want %d and %q:\n%s", code.Load(), c.code, c.want, text)
				}
			})
		})
	}
}

// TestDemoJudgesSpread checks that the default demo has enough triggers to detect two starved pods.
func TestDemoJudgesSpread(t *testing.T) {
	t.Parallel()
	testSpread(t, func(belfry func(string), dir string) {
		belfry("demo --backend test://demo --http= --evidence " + dir)
	})
}

// TestFourPodJobsJudgeSpread checks the same for the jobs of compose/test.sh.
func TestFourPodJobsJudgeSpread(t *testing.T) {
	t.Parallel()
	testSpread(t, func(belfry func(string), dir string) {
		var pods sync.WaitGroup
		for i, flags := range []string{"", "", "", "--jobs-file ../compose/jobs.yaml"} {
			pods.Go(func() {
				belfry(fmt.Sprintf("pod --backend test://pods --name pod-%d --evidence %s --for 30s --settle 10s %s", i, dir, flags))
			})
			synctest.Wait() // the pods connect in order
		}
		pods.Wait()
		belfry("analyze " + dir)
	})
}
