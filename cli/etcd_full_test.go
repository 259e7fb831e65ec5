package cli

import (
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/etcdtest"
)

// TestFullEtcd checks that an operator can find out that etcd is full, and can delete jobs and
// tasks to free space.
func TestFullEtcd(t *testing.T) {
	t.Parallel()
	e := etcdtest.Start(t, etcdtest.Options{NoFsync: true})
	url := e.URL("timeout=1m")
	mustRun(t, url, "job", "add", "bell", "--handler", "log", "--schedule", "every 1s")
	mustRun(t, url, "task", "enqueue", "--id", "one", "log")
	if err := e.SetFull(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	code, out, _ := run(t, url, "doctor")
	if code == ExitOK || !strings.Contains(out, "severe: alarm:") || strings.Contains(out, "start a pod") {
		t.Errorf("belfry doctor: exit code %d\n%s", code, out)
	}
	code, _, errs := run(t, url, "job", "add", "another", "--handler", "log", "--every", "1h")
	if code == ExitOK || !strings.Contains(errs, "the etcd database is full") {
		t.Errorf("belfry job add: exit code %d\n%s", code, errs)
	}
	mustRun(t, url, "job", "delete", "bell")
	mustRun(t, url, "task", "cancel", "log~one")
	if out := mustRun(t, url, "job", "list") + mustRun(t, url, "task", "list"); strings.Contains(out, "bell") || strings.Contains(out, "log~one") {
		t.Errorf("deleted records are still listed:\n%s", out)
	}
}
