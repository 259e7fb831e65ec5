package faults_test

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/backend/redis"
	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/proctest"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// TestRelease_Programs runs exec jobs on real pods that receive signals, lose their store or cannot
// write their log.
func TestRelease_Programs(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the binary is built first")
	}
	bin := proctest.BuildBelfry(t)
	t.Run("the pod is process 1", func(t *testing.T) { t.Parallel(); testInit(t, bin) })
	t.Run("SIGTERM to pod and programs", func(t *testing.T) { t.Parallel(); testStoppedTogether(t, bin) })
	t.Run("Redis is down for 12 s", func(t *testing.T) { t.Parallel(); testStoreOutage(t, bin) })
	t.Run("SIGHUP", func(t *testing.T) { t.Parallel(); testHangup(t, bin) })
	t.Run("the log is closed", func(t *testing.T) { t.Parallel(); testClosedLog(t, bin) })
	t.Run("the log is not read", func(t *testing.T) { t.Parallel(); testUnreadLog(t, bin) })
}

// jobsFile writes a job file and returns the arguments for a standalone pod that runs its jobs.
func jobsFile(t *testing.T, text string) []string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "jobs.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--backend", "memory", "--jobs-file", file}
}

// lines returns the number of lines in a file that the test's programs append to.
func lines(file string) int {
	text, _ := os.ReadFile(file) // the file may not exist yet
	return strings.Count(string(text), "\n")
}

// testInit checks that a pod running as PID 1 reaps the orphaned children of its programs and still
// reports the programs' exit codes.
func testInit(t *testing.T, bin string) {
	file := filepath.Join(t.TempDir(), "orphans")
	p := proctest.StartPodAsInit(t, bin, "init", jobsFile(t, `
- {id: orphans, schedule: every 100ms, max_runs: 10, handler: exec, payload: {shell: true, argv: ['(sleep 0.2; echo >> "$1") >/dev/null 2>&1 &', `+file+`]}}
- {id: fails, schedule: every 100ms, max_runs: 1, handler: exec, payload: {shell: true, argv: [exit 3]}}
`)...)
	waitfor.Condition(t, "all orphans have ended", func() bool { return lines(file) == 10 })
	waitfor.Condition(t, "no process is a zombie", func() bool { return len(p.Zombies()) == 0 })
	waitfor.Condition(t, "the pod knows its own programs' exit codes", func() bool { return strings.Contains(p.Output(), "exit status 3") })
	p.Interrupt()
	p.Exit(0, waitfor.Limit)
}

// testStoppedTogether sends SIGTERM to the programs and then to their pod, as a service manager
// does when it stops a whole service.
func testStoppedTogether(t *testing.T, bin string) {
	r := proctest.StartRedis(t)
	dir := t.TempDir()
	store, err := redis.Open(t.Context(), r.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	c, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	first := proctest.StartPod(t, bin, "first", "--backend", r.URL(""))
	text := `echo $$ > "$1/$BELFRY_JOB"; [ $BELFRY_ATTEMPT = 2 ] || exec sleep 600`
	job := core.Job{Schedule: core.At(time.Now().Add(time.Second).Truncate(time.Millisecond)), Handler: "exec", Payload: core.JSON(map[string]any{"argv": []string{text, dir}, "shell": true})}
	job.Retry.Max = 1 // an explicit recovery policy takes precedence over the retries
	rerun, abandon := job, job
	rerun.ID, rerun.Recover = "rerun", core.RecoverRerun
	abandon.ID, abandon.Recover = "abandon", core.RecoverAbandon
	if err := c.Put(t.Context(), rerun, abandon); err != nil {
		t.Fatal(err)
	}
	files := []string{filepath.Join(dir, "rerun"), filepath.Join(dir, "abandon")}
	waitfor.Condition(t, "the programs run", func() bool { return lines(files[0]) == 1 && lines(files[1]) == 1 })
	first.Pause() // the pod learns of all three signals at once, however slowly the test sends them
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	first.Interrupt()
	first.Resume()
	first.Exit(0, waitfor.Limit)
	proctest.StartPod(t, bin, "second", "--backend", r.URL(""))
	for id, want := range map[string]core.OutcomeKind{"rerun": core.Succeeded, "abandon": core.Lost} {
		o := lastOutcome(t.Context(), t, c, id)
		if o.Kind != want {
			t.Errorf("%s: %v after attempt %d, not %v", id, o.Kind, o.Attempt, want)
		}
	}
}

// testStoreOutage stops Redis for longer than the session TTL while programs are running.
func testStoreOutage(t *testing.T, bin string) {
	r := proctest.StartRedis(t, "--appendonly", "yes")
	dir := t.TempDir()
	store, err := redis.Open(t.Context(), r.URL(""))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	c, err := core.New(store, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"first", "second"} {
		proctest.StartPod(t, bin, name, "--backend", r.URL(""))
	}
	text := `echo >> "$1/$BELFRY_JOB"; until [ -e "$1/end" ]; do sleep 0.1; done`
	long := core.Job{ID: "long", Schedule: core.At(time.Now().Add(time.Second)), Handler: "exec", Payload: core.JSON(map[string]any{"argv": []string{text, dir}, "shell": true})}
	single := long
	single.ID, single.Disconnect = "single", core.DisconnectStop
	if err := c.Put(t.Context(), long, single); err != nil {
		t.Fatal(err)
	}
	pending := func() []core.RunStatus {
		js, err := c.Job(t.Context(), "long")
		if err != nil {
			return nil // the server may still be starting
		}
		return js.Pending
	}
	waitfor.Condition(t, "the programs run", func() bool {
		return lines(filepath.Join(dir, "long")) == 1 && lines(filepath.Join(dir, "single")) == 1
	})
	var before []core.RunStatus
	waitfor.Condition(t, "the store lists the run", func() bool {
		before = pending()
		return len(before) == 1
	})
	r.Stop()
	<-time.After(12 * time.Second)
	r.Start()
	waitfor.Condition(t, "the run has moved to its pod's new session", func() bool {
		now := pending()
		return len(now) == 1 && now[0].Session != before[0].Session && now[0].Pod == before[0].Pod
	})
	if o := lastOutcome(t.Context(), t, c, "single"); o.Kind != core.Lost {
		t.Errorf("single: %v, though it had to stop", o)
	}
	if err := os.WriteFile(filepath.Join(dir, "end"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if o := lastOutcome(t.Context(), t, c, "long"); o.Kind != core.Succeeded || o.Attempt != 1 || lines(filepath.Join(dir, "long")) != 1 {
		t.Errorf("long: %v after attempt %d", o, o.Attempt)
	}
}

// lastOutcome waits until the job has no pending runs and returns its latest outcome.
func lastOutcome(ctx context.Context, t *testing.T, c *core.Scheduler, id string) core.Outcome {
	t.Helper()
	var js core.JobStatus
	waitfor.Condition(t, id+" has its outcome", func() bool {
		var err error
		js, err = c.Job(ctx, id)
		return err == nil && len(js.Recent) > 0 && len(js.Pending) == 0
	})
	return js.Recent[0]
}

// testHangup checks that a pod that receives SIGHUP waits for its running program.
func testHangup(t *testing.T, bin string) {
	file := filepath.Join(t.TempDir(), "runs")
	p := proctest.StartPod(t, bin, "hung-up", jobsFile(t, `
- {id: slow, schedule: every 100ms, max_runs: 1, handler: exec, payload: {shell: true, argv: ['echo >> "$1"; until [ -e "$1.end" ]; do sleep 0.1; done; sleep 1; echo >> "$1"', `+file+`]}}
`)...)
	waitfor.Condition(t, "the program runs", func() bool { return lines(file) == 1 })
	p.Hangup()
	p.Hangup() // the shell and the kernel each send SIGHUP
	if err := os.WriteFile(file+".end", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.Exit(0, waitfor.Limit)
	if lines(file) != 2 {
		t.Error("the pod has not waited for its program")
	}
}

const loggers = `
- {id: says, schedule: every 100ms, handler: log, payload: {message: '%'}}
- {id: works, schedule: every 100ms, handler: exec, payload: {shell: true, argv: ['echo >> "$1"', FILE]}}
`

// testClosedLog checks that jobs keep running after the reader of the pod's log closes the pipe.
func testClosedLog(t *testing.T, bin string) {
	file := filepath.Join(t.TempDir(), "runs")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p := proctest.StartPodLoggingTo(t, w, bin, "unheard", jobsFile(t, strings.ReplaceAll(loggers, "FILE", file))...)
	w.Close()
	waitfor.Condition(t, "programs run", func() bool { return lines(file) > 0 })
	r.Close()
	had := lines(file)
	waitfor.Condition(t, "programs still run", func() bool { return lines(file) > had+5 })
	p.Interrupt()
	p.Exit(0, waitfor.Limit)
}

// testUnreadLog checks that jobs keep running and the pod can exit while its log pipe is full.
func testUnreadLog(t *testing.T, bin string) {
	file := filepath.Join(t.TempDir(), "runs")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	text := strings.ReplaceAll(strings.ReplaceAll(loggers, "FILE", file), "%", strings.Repeat("x", 100_000)) // larger than the pipe buffer
	p := proctest.StartPodLoggingTo(t, w, bin, "unread", jobsFile(t, text)...)
	w.Close()
	waitfor.Condition(t, "programs run although the log is full", func() bool { return lines(file) > 20 })
	p.Interrupt()
	p.Exit(0, waitfor.Limit)
}
