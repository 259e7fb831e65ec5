package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/base/ctxtime"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// A stallingStore stalls once at the first write of a demo job, like a busy machine.
type stallingStore struct {
	core.Store

	stalled       *atomic.Bool
	before, after time.Duration // delays before the write and before its response
}

func (s stallingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	writesJob := slices.ContainsFunc(ops, func(op core.Op) bool { return strings.HasSuffix(op.New.Key, "job-0") })
	if !writesJob || s.stalled.Swap(true) {
		return s.Store.Apply(ctx, ops)
	}
	ctxtime.Sleep(ctx, s.before)
	defer ctxtime.Sleep(ctx, s.after)
	return s.Store.Apply(ctx, ops)
}

// TestDemoCounts checks the demo's report in simulated time. A stall while the jobs are stored must
// not fail the demo.
func TestDemoCounts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after time.Duration
		want          string
	}{
		"no stall":                             {0, 0, "Total executions: 25\nNumber of pods: 4\n"},
		"jobs fire before the write returns":   {0, 3500 * time.Millisecond, "No trigger missing (25 due)"},
		"jobs finish before the write returns": {0, 20 * time.Second, "No trigger missing (25 due)"},
		"the window ends before the write":     {8 * time.Second, 0, "No trigger missing ("},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				store, stalled := memory.New(), new(atomic.Bool)
				open := func(context.Context, string) (core.Store, error) {
					return stallingStore{store.Connect(), stalled, c.before, c.after}, nil
				}
				var out syncbuf.Buffer
				args := []string{"demo", "--backend", "test://demo", "--every", "1s", "--for", "5s", "--http", "", "--evidence", t.TempDir()}
				code := Main(t.Context(), args, Config{Backends: backend.Openers{"test": open}, Stdout: &out, Stderr: &out})
				if code != ExitOK || !stalled.Load() || !strings.Contains(out.String(), c.want) {
					t.Errorf("exit code %d, want %q:\n%s", code, c.want, &out)
				}
			})
		})
	}
}

func TestDemoCountsIdlePods(t *testing.T) {
	t.Parallel()
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.run(0, "demo --backend test://demo --jobs 1 --every 1s --for 1s --http=", "Total executions: 1\nNumber of pods: 4\n", ": 0 times\n")
	})
}

// TestDemoFailsOnBadRuns changes the execution log while the demo is running.
func TestDemoFailsOnBadRuns(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(line, rest string) string{
		"FAIL: Triggers missing (1 of 5 due)": func(_, rest string) string { return rest },
		"FAIL: Triggers executed twice (1,":   func(line, rest string) string { return line + line + rest },
	} {
		dir := t.TempDir()
		withFleet(t, 0, nil, func(f *virtualFleet) {
			var demo sync.WaitGroup
			defer demo.Wait()
			demo.Go(func() {
				f.run(1, "demo --backend test://demo --pods 1 --jobs 1 --every 1s --for 5s --http= --evidence "+dir, want)
			})
			time.Sleep(4500 * time.Millisecond)
			files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
			if err != nil || len(files) != 1 {
				f.t.Fatalf("the execution logs are %q: %v", files, err)
			}
			line, rest, _ := strings.Cut(readAll(f.t, files[0]), "\n")
			if err := os.WriteFile(files[0], []byte(change(line+"\n", rest)), 0o600); err != nil {
				f.t.Fatal(err)
			}
		})
	}
}
