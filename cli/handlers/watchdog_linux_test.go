package handlers

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// childUnder returns a script that starts a child through a wrapper and waits. The child ignores
// SIGTERM, and writes its process ID to the named pipe in $1.
func childUnder(wrapper string) string {
	return wrapper + ` sh -c 'trap "" TERM; echo $$ > "$1"; exec sleep 600' sh "$1" >/dev/null 2>&1 & wait`
}

func namedPipe(t *testing.T, path string) string {
	t.Helper()
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// childOf reads the ID of a child, and kills the child when the test ends.
func childOf(t *testing.T, pipe string) int {
	t.Helper()
	pid := readPID(t, pipe)
	child, err := os.FindProcess(pid)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = child.Kill() })
	return pid
}

func TestCancellationKillsOtherProcessGroups(t *testing.T) {
	t.Parallel()
	pipe := namedPipe(t, filepath.Join(t.TempDir(), "pid"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- runSession(ctx, exec.Command("sh", "-c", childUnder("timeout 600 timeout 600"), "sh", pipe), new(bytes.Buffer), time.Hour)
	}()
	pid := childOf(t, pipe)
	cancel()
	_ = waitfor.Value(t, "runSession returns", ended)
	waitfor.Condition(t, "the child has exited", func() bool { return gone(pid) })
}

func TestKilledProgramLeavesNoChildren(t *testing.T) {
	t.Parallel()
	pipe := namedPipe(t, filepath.Join(t.TempDir(), "pid"))
	ended := make(chan error, 1)
	go func() {
		ended <- runSession(t.Context(), exec.Command("sh", "-c", childUnder("timeout 600"), "sh", pipe), new(bytes.Buffer), time.Hour)
	}()
	pid := childOf(t, pipe)
	leader, err := unix.Getsid(pid)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(leader, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := waitfor.Value(t, "runSession returns", ended); err == nil {
		t.Error("the run has succeeded")
	}
	waitfor.Condition(t, "the child has exited", func() bool { return gone(pid) })
}

// TestProgramsDieWithTheirPod runs itself in another process, which acts as the pod.
func TestProgramsDieWithTheirPod(t *testing.T) {
	t.Parallel()
	pipes := []string{"plain", "timed", "detached", "finished", "ready"}
	if os.Getenv("TEST_AS_POD") != "" {
		runAsPod(t, pipes)
		return
	}

	dir := t.TempDir()
	for i, name := range pipes {
		pipes[i] = namedPipe(t, filepath.Join(dir, name))
	}
	pod := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	pod.Env = append(os.Environ(), "TEST_AS_POD=1")
	pod.Dir = dir
	if err := pod.Start(); err != nil {
		t.Fatal(err)
	}
	plain, timed, detached, finished := childOf(t, pipes[0]), childOf(t, pipes[1]), childOf(t, pipes[2]), childOf(t, pipes[3])
	readPID(t, pipes[4])
	if err := pod.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = pod.Wait()

	waitfor.Condition(t, "the children have exited", func() bool { return gone(plain) && gone(timed) })
	if gone(detached) || gone(finished) {
		t.Errorf("killed: a child with its own session (%t), a child of a finished run (%t)", gone(detached), gone(finished))
	}
}

// runAsPod starts three programs that keep running and one that leaves a child behind. It also kills
// the watchdog in between, which the last run must replace.
func runAsPod(t *testing.T, pipes []string) {
	t.Helper()
	run := func(text, pipe string) {
		_ = runSession(t.Context(), exec.Command("sh", "-c", text, "sh", pipe), new(bytes.Buffer), time.Second)
	}
	for i, wrapper := range []string{"", "timeout 600", "setsid"} {
		go run(childUnder(wrapper), pipes[i])
	}
	waitfor.Condition(t, "the programs run", func() bool {
		podWatchdog.mu.Lock()
		defer podWatchdog.mu.Unlock()
		return len(podWatchdog.sessions) == 3
	})
	first := podWatchdog.cmd.Process
	if err := first.Kill(); err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the watchdog has exited", func() bool { return gone(first.Pid) })

	run(`sleep 600 >/dev/null 2>&1 & echo $! > "$1"`, pipes[3])
	if err := os.WriteFile(pipes[4], []byte("1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	waitfor.Condition(t, "the test has killed this process", func() bool { return false })
}
