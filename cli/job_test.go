package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/memory"
	"github.com/belfry-io/belfry/cli/internal/clitest"
	"github.com/belfry-io/belfry/cli/internal/cmdutil"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/bubble"
	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
)

// A virtualFleet runs commands against in-memory pods in virtual time.
type virtualFleet struct {
	t     *testing.T
	store *memory.Store
}

func withFleet(t *testing.T, pods int, work core.Handler, test func(*virtualFleet)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		f := &virtualFleet{t, memory.New()}
		for i := range pods {
			_, stop := clitest.StartPod(t, f.store, fmt.Sprintf("p%03d", i), work)
			t.Cleanup(stop)
		}
		time.Sleep(3 * time.Second)
		test(f)
	})
}

// run checks a command's exit code and output, and returns the output. A text that starts with "!"
// must be absent.
func (f *virtualFleet) run(code int, command string, texts ...string) string {
	f.t.Helper()
	return f.runArgs(code, strings.Fields(command), texts...)
}

// runArgs is like run, for arguments that may contain spaces.
func (f *virtualFleet) runArgs(code int, args []string, texts ...string) string {
	f.t.Helper()
	command := strings.Join(args, " ")
	var out syncbuf.Buffer
	open := func(context.Context, string) (core.Store, error) { return f.store.Connect(), nil }
	got := Main(f.t.Context(), args, Config{
		Backends: backend.Openers{"test": open, "memory": open}, Stdin: strings.NewReader(""), Stdout: &out, Stderr: &out,
		Env: func(name string) (string, bool) {
			v, ok := map[string]string{cmdutil.EnvBackend: "test://fleet"}[name]
			return v, ok
		},
	})
	if got != code {
		f.t.Errorf("%s: exit code %d, want %d:\n%s", command, got, code, &out)
	}
	for _, want := range texts {
		if text, absent := strings.CutPrefix(want, "!"); strings.Contains(out.String(), text) == absent {
			f.t.Errorf("%s: want %q:\n%s", command, want, &out)
		}
	}
	return out.String()
}

func noWork(context.Context, core.Run) error { return nil }

func TestLateOneOffIsAccepted(t *testing.T) {
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --at -30s --dry-run", "1999-12-31T23:59:33")
		f.run(2, "job add a --handler work --at -61s --dry-run", "is in the past")
		f.run(0, "job add a --handler work --at -30s")
		f.run(0, "job add b --handler work --at +1h")
		f.run(0, "job update b --at -30s --dry-run")
		f.run(0, "job update b --at -30s")
		time.Sleep(3 * time.Second)
		f.run(0, "job get a", "1 = 1 succeeded")
		f.run(0, "job get b", "1 = 1 succeeded")
	})
}

func TestUnskip(t *testing.T) {
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 10s --keep 2")
		f.run(0, "job skip a --reason first")
		f.run(0, "job skip a --reason second")
		f.run(0, "job get a", "\nskip ")
		f.run(0, "runs", "first", "second")
		time.Sleep(time.Second)
		f.run(0, "job unskip a", "unskipped a: 2000-01-01T00:00:10Z, 2000-01-01T00:00:20Z\n")
		f.run(0, "job unskip a", "unchanged a")
		f.run(0, "runs", "!skipped")
		time.Sleep(40 * time.Second)
		f.run(0, "job get a", "4 = 4 succeeded")

		f.run(0, "job skip a --until +60s --reason third")
		time.Sleep(20 * time.Second)
		f.run(0, "job unskip a", "unskipped a: 2000-01-01T00:01:10Z to 2000-01-01T00:01:40Z\n")
		f.run(0, "runs", "2 fire times", "!first")
		time.Sleep(time.Minute) // the skips leave the job's history
		f.run(0, "runs", "2 fire times", "!first")
	})
}

func TestCancelOfUnclaimedWorkNamesTheRemedy(t *testing.T) {
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 10s")
		f.run(1, "job cancel a", "nothing to cancel")
		time.Sleep(10 * time.Second)
		f.run(1, "job cancel a", "2000-01-01T00:00:10Z", "belfry job skip a")
		f.run(1, "job cancel a --all", "belfry job skip a")
		f.run(0, "job skip a")
		f.run(1, "job cancel a", "nothing to cancel")

		f.run(0, "task enqueue work --id b")
		f.run(1, "job cancel work~b", "belfry task cancel")
		f.run(0, "task cancel work~b")
	})
}

func TestLogsOfAnOldRunSuggestTheArchive(t *testing.T) {
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 10s --keep 1")
		time.Sleep(30 * time.Second)
		f.run(1, "job logs a --run 2000-01-01T00:00:10Z", "no such run", "--full")
	})
}

func TestPauseReportsKeptPause(t *testing.T) {
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 1h")
		f.run(0, "job pause a --until +2h", "!kept")
		f.run(0, "job pause a --until +1h", "kept (until ")
		f.run(0, "job pause a --reason audit", "!kept")
		f.run(0, "job pause a --until +1h --reason deploy", "kept (indefinite: audit)")
	})
}

func TestBackfillPreviewFromEpoch(t *testing.T) {
	withFleet(t, 0, nil, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 1h")
		for _, flag := range []string{"--dry-run", "--yes"} {
			f.run(0, "job backfill a --from 1970-01-01T00:00:00Z --to 1970-01-01T03:00:00Z "+flag, "3 fire times")
		}
	})
}

func TestChainsAreExplained(t *testing.T) {
	withFleet(t, 1, noWork, func(f *virtualFleet) {
		f.run(0, "job add down --handler absent --schedule manual")
		f.run(0, "job add up --handler work --every 1m --on-success down")
		f.run(0, "job pause down --reason audit")
		f.run(0, "job run up --follow")
		time.Sleep(2 * time.Second)
		f.run(0, "why down", "paused when its upstream job", "audit")
		f.run(0, "job resume down")

		f.run(0, "job add ping --handler work --schedule manual")
		f.run(0, "job add pong --handler work --schedule manual --on-success ping")
		f.run(0, "job update ping --on-success pong")
		f.run(0, "job run ping")
		f.run(0, "job backfill up --from -3h --to -1m --yes")
		time.Sleep(3 * time.Minute)
		f.run(0, "why pong", "form a cycle", "!policy")

		const waits = "for downstream jobs to accept their runs: down"
		f.run(0, "why up", waits, "!no pod has claimed")
		f.run(0, "why up 1999-12-31T23:50:00Z", waits)
		f.run(0, "job get up", waits)
		f.run(1, "doctor", waits, "!overdue although")
		f.run(5, "job run up --follow --for 5s", waits)
	})
}

func TestWhyAtLiveRunLimit(t *testing.T) {
	slow := func(ctx context.Context, _ core.Run) error { <-ctx.Done(); return nil }
	withFleet(t, 1, slow, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --every 1s --overlap allow")
		time.Sleep(80 * time.Second)
		f.run(0, "why a 2000-01-01T00:01:15Z", "limit of 64 live runs")
		f.run(0, "job delete a")
		f.run(0, "job cancel a --all", "cancelling")
		time.Sleep(10 * time.Second)
		f.run(0, "runs --live", "!started")
	})
}

// TestFollowWaitsForEveryPod checks that --follow reports a failure that has left the job's history
// before the first pod's run ends.
func TestFollowWaitsForEveryPod(t *testing.T) {
	const pods = 70 // more than can run at once
	var ended atomic.Int32
	work := func(_ context.Context, run core.Run) error {
		defer ended.Add(1)
		switch run.Fire.UnixMicro() % 500 {
		case 0:
			<-time.After(time.Second)
		case 1:
			<-time.After(2 * time.Second)
		case pods - 1:
			return errors.New("disk full")
		}
		return nil
	}
	withFleet(t, pods, work, func(f *virtualFleet) {
		f.run(0, "job add a --handler work --schedule manual --every-pod all --keep 1")
		f.run(4, "job run a --follow", "disk full")
		if n := ended.Load(); n != pods {
			f.t.Errorf("%d runs ended, want %d", n, pods)
		}
		f.run(0, "job get a", "on pod p", "disk full")
		f.run(0, "why a", ": failed", "disk full")
		f.run(0, "doctor", "on pod p", "disk full")
	})
}

func TestWaitingRetryIsReported(t *testing.T) {
	fail := func(context.Context, core.Run) error { return errors.New("broken") }
	withFleet(t, 1, fail, func(f *virtualFleet) {
		f.run(0, "job add retried --at +1s --handler work --retry-max 2 --retry-delay 1h")
		f.run(0, "job add idle --every 1h --handler work")
		time.Sleep(5 * time.Second)
		f.run(0, "job export", "warning: retried has queued runs, retries", "!warning: idle")
		f.run(0, "job pause retried", "1 run triggered before the pause will still start")
		f.run(0, "job pause idle", "!will still start")
		f.run(0, "why retried", "attempt 2 starts in")
		f.run(0, "job cancel retried")
		f.run(0, "why retried", "cancelled", "!attempt 2 starts", "!\n  claim ", "!claimed")
		f.run(0, "job export", "!warning")
	})
}
