//go:build !linux

package handlers

import "os/exec"

// killWithPod does nothing, because only Linux has a parent-death signal.
func killWithPod(*exec.Cmd) (release func()) { return func() {} }
