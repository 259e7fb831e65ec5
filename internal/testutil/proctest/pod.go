package proctest

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/belfry-io/belfry/internal/testutil/syncbuf"
	"github.com/belfry-io/belfry/internal/testutil/timing"
	"github.com/belfry-io/belfry/internal/testutil/waitfor"
)

// A Pod is a belfry process started by a test. Its methods must be called from the test's
// goroutine.
type Pod struct {
	Process

	Name string

	out syncbuf.Buffer
}

// StartPod runs "belfry pod" with the given name and arguments. The pod is killed when the test
// ends.
func StartPod(t testing.TB, bin, name string, args ...string) *Pod {
	t.Helper()
	return StartPodCommand(t, name, exec.Command(bin, podArgs(name, args)...))
}

// StartPodOn is like [StartPod] but runs the pod on a host of a [Network].
func StartPodOn(t testing.TB, h *Host, bin, name string, args ...string) *Pod {
	t.Helper()
	return StartPodCommand(t, name, h.Command(bin, podArgs(name, args)...))
}

// StartPodLoggingTo is like [StartPod] but sends the pod's standard error to log.
func StartPodLoggingTo(t testing.TB, log *os.File, bin, name string, args ...string) *Pod {
	t.Helper()
	cmd := exec.Command(bin, podArgs(name, args)...)
	cmd.Stderr = log
	return StartPodCommand(t, name, cmd)
}

func podArgs(name string, args []string) []string {
	return append([]string{"pod", "--name", name}, args...)
}

// StartPodCommand is like [StartPod] but runs a prepared command.
func StartPodCommand(t testing.TB, name string, cmd *exec.Cmd) *Pod {
	t.Helper()
	p := &Pod{Name: name, t: t, what: "pod " + name}
	cmd.Env = append(cmd.Environ(), "BELFRY_BACKEND=")
	if cmd.Stderr == nil {
		cmd.Stdout, cmd.Stderr = &p.out, &p.out
	}
	if err := p.Begin(cmd); err != nil {
		t.Fatalf("start pod %s: %v", name, err)
	}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("output of %s:\n%s", name, p.out.String())
		}
	})
	return p
}

// Interrupt sends SIGTERM, which makes the pod drain.
func (p *Pod) Interrupt() { p.signal(syscall.SIGTERM) }

// Stop drains the pod, which must then exit with code 0.
func (p *Pod) Stop() {
	p.t.Helper()
	p.End(syscall.SIGTERM)
	p.Exit(0, waitfor.Limit)
}

// Hangup sends SIGHUP, as if the pod's terminal had closed.
func (p *Pod) Hangup() { p.signal(syscall.SIGHUP) }

// Arm sends SIGUSR1, which enables the faults of a pod built by [BuildFaultPod].
func (p *Pod) Arm() { p.signal(syscall.SIGUSR1) }

// Disarm sends SIGUSR2, which disables the faults again.
func (p *Pod) Disarm() { p.signal(syscall.SIGUSR2) }

// Ignore stops reading the pod's output, so that the pipe fills up. [Pod.Output] blocks until
// Listen is called.
func (p *Pod) Ignore() { p.out.Pause() }

// Listen resumes reading the pod's output after Ignore.
func (p *Pod) Listen() { p.out.Resume() }

// Output returns the pod's output so far. The output is complete once the process has exited.
func (p *Pod) Output() string { return p.out.String() }

// Die waits for the pod to kill itself with SIGKILL. It fails the test if the pod exits in another
// way or hangs. Taking longer than within is only reported as a figure.
func (p *Pod) Die(within time.Duration) {
	p.t.Helper()
	if !p.awaitExit(within) {
		return
	}
	if s, ok := p.started.Cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || !s.Signaled() || s.Signal() != syscall.SIGKILL {
		p.t.Errorf("pod %s has not killed itself but ended with %v", p.Name, p.started.Cmd.ProcessState)
		return
	}
	p.Expected = true
}

// Exit waits for the pod to exit with the given code. It fails the test if the code differs or the
// pod hangs. Taking longer than within is only reported as a figure.
func (p *Pod) Exit(code int, within time.Duration) {
	p.t.Helper()
	if !p.awaitExit(within) {
		return
	}
	if got := p.started.Cmd.ProcessState.ExitCode(); got != code {
		p.t.Errorf("pod %s has not ended with code %d but with %v\n%s", p.Name, code, p.started.Cmd.ProcessState, p.out.String())
		return
	}
	p.Expected = true
}

// awaitExit reports whether the pod has exited, and fails the test if the pod hangs. It reports a
// figure if the pod took longer than target.
func (p *Pod) awaitExit(target time.Duration) bool {
	p.t.Helper()
	begin, limit := time.Now(), max(target, waitfor.Limit)
	select {
	case <-time.After(limit):
		p.t.Errorf("pod %s has not ended within %v", p.Name, limit)
		return false
	case <-p.Done():
	}
	if took := time.Since(begin); took > target {
		timing.Report(p.t, "exit of pod "+p.Name, took, target)
	}
	return true
}

// Wait waits for the pod to exit. It fails the test if the pod exits unexpectedly with a non-zero
// code.
func (p *Pod) Wait() {
	p.t.Helper()
	if err := p.started.Wait(); err != nil && !p.Expected {
		p.t.Errorf("pod %s: %v\n%s", p.Name, err, p.out.String())
	}
}
