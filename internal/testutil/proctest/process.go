package proctest

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// A Process is a program started by a test. Its methods fail the test on errors and must be called
// from the test's goroutine.
type Process struct {
	t        testing.TB
	what     string // name for error messages
	cmd      *exec.Cmd
	main     *os.Process   // process that receives signals: the command itself or its child
	done     chan struct{} // closed when cmd has exited; nil if it was never started
	err      error         // result of cmd.Wait
	Expected bool          // whether the test caused or expected the exit
	Paused   bool
}

// NewProcess returns a process that has not started yet. The name appears in error messages.
func NewProcess(t testing.TB, name string) Process {
	t.Helper()
	return Process{t: t, what: name}
}

// Done returns a channel that is closed when the process exits, or nil if it was never started.
func (p *Process) Done() <-chan struct{} { return p.done }

// Begin starts cmd. It may be called again after the process has exited.
func (p *Process) Begin(cmd *exec.Cmd) error {
	ResetChildSignals()
	if err := cmd.Start(); err != nil {
		return err
	}
	done := make(chan struct{})
	p.cmd, p.main, p.done, p.Expected, p.Paused = cmd, cmd.Process, done, false, false
	go func() {
		defer close(done)
		p.err = cmd.Wait() // usually reports termination by a signal
	}()
	return nil
}

// Kill sends SIGKILL and waits for the process to exit. It does nothing if the process is not
// running.
func (p *Process) Kill() { p.End(syscall.SIGKILL) }

// Pause freezes the process with SIGSTOP. Its connections stay open, but it does not respond.
func (p *Process) Pause() {
	p.t.Helper()
	freeze(p.t, p.main, p.what)
	p.Paused = true
}

// Resume sends SIGCONT to a process that Pause has frozen.
func (p *Process) Resume() {
	p.t.Helper()
	p.signal(syscall.SIGCONT)
	p.Paused = false
}

// Pid returns the ID of the running process.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Running reports whether the process has started and not yet exited.
func (p *Process) Running() bool {
	if p.done == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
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
	if err := p.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("signal %s (%d): %v", p.what, p.Pid(), err)
		return
	}
	<-p.done
}

func (p *Process) signal(sig os.Signal) {
	p.t.Helper()
	if err := p.main.Signal(sig); err != nil {
		p.t.Fatalf("signal %s (%d): %v", p.what, p.Pid(), err)
	}
}

// Tail returns the last 3,000 bytes of a log file, for use in failure messages.
func Tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-3000):])
}
