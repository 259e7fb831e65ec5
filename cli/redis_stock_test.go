package cli

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// A Redis with its own defaults is good enough for a demo, but not for tasks.
func TestStockRedis(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--appendonly", "no", "--save", "3600 1")
	url := r.URL(patientRedis)
	code, _, stderr := run(t, url, "task", "enqueue", "log")
	if code == ExitOK || !strings.Contains(stderr, "redis-cli config set appendonly yes") || !strings.Contains(stderr, "unsafe=appendonly") {
		t.Errorf("enqueue exited with %d: %s", code, stderr)
	}
	mustRun(t, url, "demo", "--backend", url, "--pods", "1", "--every", "1s", "--for", "1s", "--wait", "2m", "--http", "")

	r.Command("config set appendonly yes")
	mustRun(t, url, "task", "enqueue", "log")
}
