//go:build unix

package handlers

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

func ownSession(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// stopSession sends SIGTERM to the session led by p.
func stopSession(p *os.Process) {
	for group := range groupsOf(p.Pid) {
		_ = syscall.Kill(-group, syscall.SIGTERM)
	}
}

// killSession sends SIGKILL to the remaining processes in p's session. It repeats the search, because
// a process can create a group in the meantime.
func killSession(p *os.Process) {
	killed := map[int]bool{}
	for found := true; found; {
		found = false
		for group := range groupsOf(p.Pid) {
			if !killed[group] {
				_ = syscall.Kill(-group, syscall.SIGKILL)
				killed[group] = true
				found = true
			}
		}
	}
}

// groupsOf returns the process groups of a session. Without /proc, it finds only the leader's group.
// The kernel does not reuse a session's ID while any member is alive.
func groupsOf(session int) map[int]bool {
	groups := map[int]bool{session: true}
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if id, err := unix.Getsid(pid); err != nil || id != session {
			continue
		}
		if group, err := unix.Getpgid(pid); err == nil {
			groups[group] = true
		}
	}
	return groups
}

// wasKilled reports whether a signal has ended a process. state may be nil.
func wasKilled(state *os.ProcessState) bool { return state != nil && !state.Exited() }

// endedBySignal reports whether a program was ended by SIGTERM, SIGHUP or SIGINT. It also accepts
// the shell convention of exiting with 128 plus the signal number.
func endedBySignal(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return false
	}
	stopSignals := []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGINT}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return slices.Contains(stopSignals, status.Signal())
	}
	return slices.Contains(stopSignals, syscall.Signal(exit.ExitCode()-128))
}
