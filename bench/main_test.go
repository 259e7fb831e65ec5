package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/backend/all"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// These environment variables make the test binary act as a helper process instead of running
// tests.
const (
	envHost   = "BELFRY_BENCH_TEST_HOST"   // "sound", "original" or "copy": act as a host process with that kind of store
	envParent = "BELFRY_BENCH_TEST_PARENT" // run an endless benchmark on this address
)

func TestMain(m *testing.M) {
	if address := os.Getenv(envParent); address != "" {
		os.Exit(endless(address))
	}
	switch os.Getenv(envHost) {
	case "sound":
		os.Exit(hostForTest(all.Openers().Open))
	case "original":
		os.Exit(hostForTest(openOriginal))
	case "copy":
		os.Exit(hostForTest(openCopy))
	}
	code := m.Run()
	if err := goleak.Find(); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func hostForTest(open backend.Opener) int {
	if err := Host(context.Background(), os.Stdin, os.Stdout, open, slog.New(slog.DiscardHandler), nil); err != nil {
		return 1
	}
	return 0
}

// commandForTest returns a Config.Command that runs the test binary as a host process. The kind is
// a value of envHost. The session TTL is so long that load cannot cause a lost run.
func commandForTest(kind string) func(ctx context.Context) *exec.Cmd {
	return func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0])
		cmd.Env = append(os.Environ(), envParent+"=", envHost+"="+kind, envSessionTTL+"="+waitfor.Limit.String(), "GORACE="+proctest.QuickExit)
		cmd.Stderr = os.Stderr
		return cmd
	}
}

// commandWithDefaultTTL is a Config.Command for tests in which pods take over from a killed pod.
func commandWithDefaultTTL(ctx context.Context) *exec.Cmd {
	cmd := commandForTest("sound")(ctx)
	cmd.Env = append(cmd.Env, envSessionTTL+"=")
	return cmd
}

func configForTest(address string) Config {
	return Config{Address: address, Open: all.Openers().Open, Command: commandForTest("sound"), Wait: waitfor.Limit}
}

// endless runs a benchmark that lasts longer than any test.
func endless(address string) int {
	w := workloadForTest()
	w.Window = time.Hour
	_, err := Run(context.Background(), configForTest(address), w)
	fmt.Fprintln(os.Stderr, err)
	return 1
}

// splitBrain returns a Config.Command for two pods whose store has split in two. Each pod has its own
// copy of the jobs, so both pods run every trigger.
func splitBrain() func(ctx context.Context) *exec.Cmd {
	var started atomic.Int64
	return func(ctx context.Context) *exec.Cmd {
		if started.Add(1) == 1 {
			return commandForTest("original")(ctx)
		}
		return commandForTest("copy")(ctx)
	}
}

// openCopy opens a second namespace on the Redis server at address.
func openCopy(ctx context.Context, address string) (core.Store, error) {
	return all.Openers().Open(ctx, strings.Replace(address, "prefix=", "prefix=copy", 1))
}

// A copyingStore also creates each new job in a second store. It copies no other change.
type copyingStore struct {
	core.Store

	second core.Store
}

func openOriginal(ctx context.Context, address string) (core.Store, error) {
	first, err := all.Openers().Open(ctx, address)
	if err != nil {
		return nil, err
	}
	second, err := openCopy(ctx, address)
	return &copyingStore{Store: first, second: second}, err
}

func (s *copyingStore) Apply(ctx context.Context, ops []core.Op) (core.Applied, error) {
	created := slices.DeleteFunc(slices.Clone(ops), func(op core.Op) bool {
		return op.Old.Version != 0 || !strings.HasPrefix(op.Old.Key, "job/")
	})
	if _, err := s.second.Apply(ctx, created); err != nil {
		return core.Applied{}, err
	}
	return s.Store.Apply(ctx, ops)
}

func (s *copyingStore) Close() error { return errors.Join(s.second.Close(), s.Store.Close()) }
