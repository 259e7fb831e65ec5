//go:build !unix

package handlers

import (
	"os"
	"os/exec"
)

func ownSession(*exec.Cmd) {}

func prepareWatchdog() error { return nil }

func watch(int) (release func()) { return func() {} }

// stopSession kills p, because this platform has no sessions to signal.
func stopSession(p *os.Process) { _ = p.Kill() } //nolint:errcheck // the process may already have exited

func killSession(p *os.Process) { _ = p.Kill() } //nolint:errcheck // the process may already have exited

func wasKilled(*os.ProcessState) bool { return false }

// endedBySignal always returns false, because this platform has no signals.
func endedBySignal(error) bool { return false }
