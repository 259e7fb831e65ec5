// Package localserver starts Redis, etcd and Raft servers on this machine, for the benchmark and for
// tests.
package localserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A Process is a started program.
type Process struct {
	Cmd *exec.Cmd

	log  string // empty if the caller handles the output
	done chan struct{}
	err  error
}

// Launch starts cmd. Unless dir is empty, the output of cmd is appended to a log file in dir.
func Launch(cmd *exec.Cmd, dir string) (*Process, error) {
	p := &Process{Cmd: cmd, done: make(chan struct{})}
	if dir != "" {
		p.log = filepath.Join(dir, "server.log")
		log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		defer log.Close() //nolint:errcheck // the child process has its own file descriptor
		cmd.Stdout, cmd.Stderr = log, log
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.done)
		p.err = cmd.Wait()
	}()
	return p, nil
}

// Done returns a channel that is closed when the process exits.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the process to exit, and returns the result of [exec.Cmd.Wait].
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// End sends sig to the process and waits for it to exit.
func (p *Process) End(sig os.Signal) error {
	if err := p.Cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.done
	return nil
}

// Await calls ready until it returns nil. It returns an error if the process exits or ctx is done
// before that.
func (p *Process) Await(ctx context.Context, ready func(context.Context) error) error {
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.done:
			log := p.Log()
			return fmt.Errorf("the server exited during startup: %s", log[strings.LastIndexByte(log, '\n')+1:])
		case <-ctx.Done():
			return fmt.Errorf("stopped waiting for the server: %w", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Log returns the end of the process's log file.
func (p *Process) Log() string { return Tail(p.log) }

// Tail returns the last 3,000 bytes of a log file, for use in error messages.
func Tail(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(b[max(0, len(b)-3000):]))
}
