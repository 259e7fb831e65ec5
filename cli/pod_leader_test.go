package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// startLeader starts a pod that imports a job named "bell".
// leaderURL also accepts a server without persistence.
func leaderURL(r *proctest.Redis) string { return r.URL(patientRedis + "&unsafe=appendonly") }

func startLeader(t *testing.T, r *proctest.Redis) *proctest.Pod {
	t.Helper()
	file := filepath.Join(t.TempDir(), "jobs.yaml")
	if err := os.WriteFile(file, []byte("jobs:\n  - {id: bell, handler: log, schedule: every 1s}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return proctest.StartPod(t, binary(t), "leader", "--backend", leaderURL(r), "--wait", waitfor.Limit.String(),
		"--jobs-file", file, "--on-rollback", "adopt")
}

// awaitBell waits until the job of [startLeader] has succeeded.
func awaitBell(t *testing.T, r *proctest.Redis) {
	t.Helper()
	waitfor.Condition(t, "the job has run", func() bool {
		code, out, _ := run(t, leaderURL(r), "job", "get", "bell", "--output", "json")
		return code == ExitOK && strings.Contains(out, `"kind": "succeeded"`)
	})
}

// TestLeaderReimportsJobs restarts a Redis server that has no persistence, and checks that the pod
// adopts the empty store and imports its jobs again.
func TestLeaderReimportsJobs(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t, "--appendonly", "no")
	pod := startLeader(t, r)
	awaitBell(t, r)
	r.Kill()
	r.Start()
	awaitBell(t, r)
	awaitLog(t, pod, "the jobs file was imported again")
	pod.Interrupt()
	pod.Wait()
}

// TestLeaderWaitsForReplicas checks that the import is retried while Redis rejects writes for lack
// of replicas.
func TestLeaderWaitsForReplicas(t *testing.T) {
	t.Parallel()
	r := proctest.StartRedis(t)
	mustRun(t, r.URL(patientRedis), "job", "add", "other", "--handler", "log", "--schedule", "every 1h")
	if got := r.Command("CONFIG SET min-replicas-to-write 1"); !strings.HasPrefix(got, "+OK") {
		t.Fatal(got)
	}
	if out := mustRun(t, r.URL(patientRedis), "job", "list"); !strings.Contains(out, "other") {
		t.Errorf("jobs are\n%s", out)
	}
	pod := startLeader(t, r)
	awaitLog(t, pod, "NOREPLICAS")
	awaitLog(t, pod, "lower that")
	proctest.StartReplica(t, r.Addr)
	awaitBell(t, r)
	pod.Interrupt()
	pod.Wait()
}
