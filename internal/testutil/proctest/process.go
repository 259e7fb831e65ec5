package proctest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/belfry-io/belfry/internal/localserver"
)

// A Process is a program started by a test. Its methods fail the test on errors and must be called
// from the test's goroutine.
type Process struct {
	t        testing.TB
	what     string               // name for error messages
	started  *localserver.Process // nil if the process was never started
	main     *os.Process          // process that receives signals: the command itself or its child
	Expected bool                 // whether the test caused or expected the exit
	Paused   bool
}

// NewProcess returns a process that has not started yet. The name appears in error messages.
func NewProcess(t testing.TB, name string) Process {
	t.Helper()
	return Process{t: t, what: name}
}

// Done returns a channel that is closed when the process exits, or nil if it was never started.
func (p *Process) Done() <-chan struct{} {
	if p.started == nil {
		return nil
	}
	return p.started.Done()
}

// Begin starts cmd. It may be called again after the process has exited.
func (p *Process) Begin(cmd *exec.Cmd) error { return p.BeginServer(cmd, "") }

// BeginServer is like Begin, but appends the output to a log file in dir.
func (p *Process) BeginServer(cmd *exec.Cmd, dir string) error {
	ResetChildSignals()
	started, err := localserver.Launch(cmd, dir)
	if err != nil {
		return err
	}
	p.started = started
	p.main = cmd.Process
	p.Expected = false
	p.Paused = false
	return nil
}

// AwaitServer waits until ready returns nil. Its error includes the end of the server's log.
func (p *Process) AwaitServer(ctx context.Context, ready func(context.Context) error) error {
	if err := p.started.Await(ctx, ready); err != nil {
		return fmt.Errorf("%s: %w\n%s", p.what, err, p.ServerLog())
	}
	return nil
}

// ServerLog returns the end of the log file of BeginServer.
func (p *Process) ServerLog() string {
	if p.started == nil {
		return ""
	}
	return p.started.Log()
}

// Kill sends SIGKILL and waits for the process to exit. It does nothing if the process is not
// running.
func (p *Process) Kill() { p.End(syscall.SIGKILL) }

// Resume sends SIGCONT to a process that Pause has frozen.
func (p *Process) Resume() {
	p.t.Helper()
	p.signal(syscall.SIGCONT)
	p.Paused = false
}

// Pid returns the ID of the running process.
func (p *Process) Pid() int { return p.started.Cmd.Process.Pid }

// Running reports whether the process has started and not yet exited.
func (p *Process) Running() bool {
	select {
	case <-p.Done():
		return false
	default:
		return p.started != nil
	}
}

// End sends sig to the process and waits for it to exit.
func (p *Process) End(sig os.Signal) {
	if !p.Running() {
		return
	}
	p.Expected = true
	if p.Paused && sig != syscall.SIGKILL {
		_ = p.main.Signal(syscall.SIGCONT) // a stopped process does not handle signals
	}
	if err := p.started.End(sig); err != nil {
		p.t.Errorf("signal %s (%d): %v", p.what, p.Pid(), err)
	}
}

func (p *Process) signal(sig os.Signal) {
	p.t.Helper()
	if err := p.main.Signal(sig); err != nil {
		p.t.Fatalf("signal %s (%d): %v", p.what, p.Pid(), err)
	}
}
