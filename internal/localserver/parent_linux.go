package localserver

import (
	"os/exec"
	"syscall"
)

// endWithParent makes the kernel kill the command's process when this process exits for any reason.
func endWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
