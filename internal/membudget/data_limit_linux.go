package membudget

import (
	"os"
	"syscall"
)

// dataLimit returns the limit on the data segment, which on Linux includes the Go heap.
func dataLimit() (uint64, error) {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_DATA, &limit)
	return limit.Cur, os.NewSyscallError("getrlimit", err)
}
