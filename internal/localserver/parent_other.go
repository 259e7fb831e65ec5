//go:build !linux

package localserver

import "os/exec"

// endWithParent does nothing because this platform has no parent-death signal.
func endWithParent(*exec.Cmd) {}
