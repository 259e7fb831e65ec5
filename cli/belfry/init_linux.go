package main

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// runAsInit acts as the init process (PID 1) of a container, which inherits all orphaned processes.
// It starts belfry again as a child, forwards signals to the child, reaps orphans, and returns the
// child's exit code. ok is false if the child could not be started.
//
// The pod needs a separate process because reaping every child would also consume the exit statuses
// of the programs that jobs run.
func runAsInit() (code int, ok bool) {
	signals := make(chan os.Signal, 16)
	for _, s := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2} {
		if !signal.Ignored(s) { // an ignored signal, as under nohup, stays ignored in the child
			signal.Notify(signals, s)
		}
	}
	defer signal.Stop(signals)
	child, err := startChild()
	if err != nil {
		return 0, false
	}
	go func() {
		for s := range signals {
			_ = syscall.Kill(child, s.(syscall.Signal)) //nolint:forcetypeassert // every signal on Linux is a syscall.Signal
		}
	}()
	return reap(child), true
}

// startChild starts this program with the same arguments. On a terminal, the child gets its own
// foreground process group. Otherwise it would receive Ctrl-C twice, from the terminal and from
// this process, and a second signal stops a pod immediately.
func startChild() (pid int, err error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	attr := &syscall.ProcAttr{Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Foreground: true}}
	if pid, err = syscall.ForkExec(self, os.Args, attr); err != nil {
		attr.Sys = nil
		pid, err = syscall.ForkExec(self, os.Args, attr)
	}
	return pid, err
}

// reap reaps processes until child exits, and returns the child's exit code. Like a shell, it
// returns 128 plus the signal number if a signal killed the child.
func reap(child int) int {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 1 // no child process exists, which should be impossible
		case pid != child:
		case status.Stopped() && status.StopSignal() == syscall.SIGTSTP:
			_ = syscall.Kill(child, syscall.SIGCONT) // no shell is present to resume the child after Ctrl-Z
		case status.Signaled():
			return 128 + int(status.Signal())
		case status.Exited():
			return status.ExitStatus()
		}
	}
}
