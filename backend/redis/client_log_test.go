package redis

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/belfry-io/belfry/backend"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

type programLog struct{ bytes.Buffer }

func (l *programLog) Printf(_ context.Context, format string, v ...any) { fmt.Fprintf(l, format, v...) }

// TestClientLog checks that a program keeps its go-redis logger unless it calls Quiet. The logger
// is global and has no lock, so the checks run in a separate process.
func TestClientLog(t *testing.T) {
	t.Parallel()
	const variable = "BELFRY_TEST_CLIENT_LOG_URL"
	url := os.Getenv(variable)
	if url == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestClientLog$")
		cmd.Env = append(os.Environ(), variable+"="+proctest.StartRedis(t).URL(""))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	const line = "client-side caching requires"
	// storeLog opens a store, makes go-redis log the line, and returns the store's log.
	storeLog := func(level slog.Level) string {
		var out bytes.Buffer
		s, err := tryOpen(backend.WithLogger(t.Context(), slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: level}))), url)
		if err != nil {
			t.Fatal(err)
		}
		_ = goredis.NewClient(&goredis.Options{Addr: s.settings.Server.Addr, Protocol: 2, ClientSideCacheConfig: &goredis.ClientSideCacheConfig{}}).Close()
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		return out.String()
	}
	var program programLog
	goredis.SetLogger(&program)
	if got := storeLog(slog.LevelDebug); strings.Contains(got, line) || !strings.Contains(program.String(), line) {
		t.Errorf("without Quiet, the store logged %q and the program logged %q", got, program.String())
	}
	Quiet()
	for _, level := range []slog.Level{slog.LevelInfo, slog.LevelDebug} {
		if got := storeLog(level); strings.Contains(got, line) != (level == slog.LevelDebug) {
			t.Errorf("after Quiet, the log at level %v is %q", level, got)
		}
	}
}
