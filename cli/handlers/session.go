package handlers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// errStopped reports that a program was stopped because its run's context ended.
var errStopped = errors.New("stopped")

// runSession runs cmd as the leader of a new Unix session, so that the program and its children can
// be stopped together when ctx is done. A process group would not be enough, because commands such as
// timeout create their own. It copies the session's output to out.
//
// A program may leave behind children that keep its output pipe open. These children affect the
// result only if ctx ends and they are stopped. runSession waits for them for at most grace plus one
// second, counted from the program's exit or from the end of ctx, whichever is earlier.
//
// The session is also killed if this process dies during the run. Otherwise the program would run
// beside its own rerun, beside the job's next run, or beyond the limit of its concurrency group.
func runSession(ctx context.Context, cmd *exec.Cmd, out io.Writer, grace time.Duration) error {
	ownSession(cmd)
	defer killWithPod(cmd)()
	if err := prepareWatchdog(); err != nil {
		return err
	}

	pipe, err := start(cmd, out)
	if err != nil {
		return explainStart(cmd, err)
	}
	defer watch(cmd.Process.Pid)()
	return waitSession(ctx, cmd, pipe, out, grace)
}

// waitSession waits for a started program and its output, and stops its session when ctx ends.
func waitSession(ctx context.Context, cmd *exec.Cmd, pipe *outputPipe, out io.Writer, grace time.Duration) error {
	over, ended, asked := make(chan struct{}), make(chan struct{}), make(chan time.Time, 1)
	go func() {
		defer close(ended)
		endSession(ctx, cmd.Process, grace, asked, over)
	}()
	err := cmd.Wait()
	stopped, since := ctx.Err() != nil, time.Now()
	select {
	case since = <-asked:
		stopped = true
	default:
	}
	if !stopped && wasKilled(cmd.ProcessState) { // it had no chance to end its children, which would run beside its retry
		killSession(cmd.Process)
	}
	late := time.NewTimer(time.Until(since.Add(grace + time.Second)))
	defer late.Stop()
	select {
	case <-pipe.done:
	case <-late.C:
		pipe.abandon()
		fmt.Fprintf(out, "\nbelfry: %s has exited, but one of its child processes keeps its output open; belfry has stopped waiting for that process; redirect the output of background processes (>/dev/null 2>&1)\n", cmd.Path)
	}
	close(over)
	<-ended
	switch {
	case stopped, len(asked) > 0: // ctx ended during the run, or while the program's children were still running
		return errStopped
	case errors.Is(err, exec.ErrWaitDelay): // a child left some input unread, which is not a failure
		return nil
	}
	return explainExit(cmd, err)
}

// endSession stops the session led by p when ctx is done. It sends the current time on asked
// and signals the session to stop. It kills the remaining processes when over is closed or grace has
// elapsed. If over is closed before ctx is done, endSession does nothing.
func endSession(ctx context.Context, p *os.Process, grace time.Duration, asked chan<- time.Time, over <-chan struct{}) {
	select {
	case <-over:
		return
	case <-ctx.Done():
	}
	asked <- time.Now()
	stopSession(p)
	kill := time.NewTimer(grace)
	defer kill.Stop()
	select {
	case <-over:
	case <-kill.C:
	}
	killSession(p)
}

// An outputPipe carries the output of a program and its children.
type outputPipe struct {
	from *os.File
	done chan struct{} // closed when all output has been copied
}

// start starts cmd with a single pipe for standard output and standard error, which preserves their
// order.
//
// It creates the pipe itself because os/exec would start its wait for the pipe only when the
// program exits, regardless of when the run was cancelled.
func start(cmd *exec.Cmd, out io.Writer) (*outputPipe, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer w.Close() //nolint:errcheck // the child process has its own copy
	cmd.Stdout, cmd.Stderr = w, w
	cmd.WaitDelay = time.Second // do not block on unread standard input
	if err := cmd.Start(); err != nil {
		_ = r.Close()
		return nil, err
	}
	p := &outputPipe{from: r, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		defer r.Close()        //nolint:errcheck // this is the read end
		_, _ = io.Copy(out, r) // writes to a run's output never fail, and a read error means that the pipe was closed
	}()
	return p, nil
}

// abandon closes the read end of the pipe and waits for copying to stop.
func (p *outputPipe) abandon() {
	_ = p.from.Close()
	<-p.done
}
