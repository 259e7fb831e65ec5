package handlers

import (
	"os/exec"
	"runtime"
	"syscall"
)

// killWithPod has the kernel kill cmd's process if this process dies, which protects a program that
// the watchdog does not know yet. The kernel sends the signal when the thread that started the
// program exits, so the goroutine stays locked to its thread until release is called.
func killWithPod(cmd *exec.Cmd) (release func()) {
	runtime.LockOSThread()
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	return runtime.UnlockOSThread
}
