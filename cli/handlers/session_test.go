//go:build unix

package handlers

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/core"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// leave returns a command that exits with the given code while its child keeps the output pipe
// open. The child outlasts [waitfor.Limit].
func leave(t *testing.T, code string) (cmd *exec.Cmd, child func() int) {
	t.Helper()
	ready := filepath.Join(t.TempDir(), "ready")
	if err := syscall.Mkfifo(ready, 0o600); err != nil {
		t.Fatal(err)
	}
	text := `echo said; sh -c 'trap "" PIPE; echo $$ > "$1"; exec sleep 600' sh "$1" & exit ` + code
	return &exec.Cmd{Path: "/bin/sh", Args: []string{"sh", "-c", text, "sh", ready}}, func() int { return readPID(t, ready) }
}

// TestChildrenLeftBehind checks that only the program's exit code determines the result, and that a
// background child keeps running.
func TestChildrenLeftBehind(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"0", "3"} {
		cmd, child := leave(t, code)
		var out bytes.Buffer
		ended := make(chan error, 1)
		go func() { ended <- runSession(t.Context(), cmd, &out, 50*time.Millisecond) }()
		pid := child()
		err := waitfor.Value(t, "runSession returns", ended)
		if (err == nil) != (code == "0") {
			t.Errorf("exit code %s: got %v", code, err)
		}
		if !strings.HasPrefix(out.String(), "said\n") || !strings.Contains(out.String(), "one of its child processes keeps its output open") {
			t.Errorf("the output is %q", out.String())
		}
		if gone(pid) {
			t.Error("the child has not survived the run")
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Error(err)
		}
	}
}

// TestChildrenLeftBehindAreStopped checks that cancelling the run also stops a child that outlived
// the program.
func TestChildrenLeftBehindAreStopped(t *testing.T) {
	t.Parallel()
	cmd, child := leave(t, "0")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- runSession(ctx, cmd, new(bytes.Buffer), time.Hour) }()
	pid := child()
	waitfor.Condition(t, "the program has exited", func() bool {
		leader, err := syscall.Getpgid(pid)
		return err == nil && syscall.Kill(leader, 0) != nil
	})
	cancel()
	if err := waitfor.Value(t, "runSession returns", ended); !errors.Is(err, errStopped) {
		t.Errorf("the result is %v, although the child's work was cut short", err)
	}
	waitfor.Condition(t, "the child has exited", func() bool { return gone(pid) })
}

// TestStoppedWithThePod checks that a signal counts as an interruption only if it is a stop signal
// and the pod is stopping too.
func TestStoppedWithThePod(t *testing.T) {
	t.Parallel()
	stopping := make(chan struct{})
	close(stopping)
	for _, c := range []struct {
		text     string
		stopping <-chan struct{}
		want     bool
	}{
		{"kill $$", stopping, true},
		{"kill -HUP $$", stopping, true},
		{"exit 143", stopping, true},
		{"exit 1", stopping, false},
		{"kill -KILL $$", stopping, false},
		{"kill $$", nil, false},
	} {
		err := (&Exec{Environ: os.Environ(), Stopping: c.stopping}).Run(t.Context(), aRun(script(c.text)))
		if err == nil || errors.Is(err, core.ErrInterrupted) != c.want {
			t.Errorf("%s: got %v", c.text, err)
		}
	}
}
