package membudget

import (
	"os"
	"syscall"
)

// dataLimit returns the memory that fits within "ulimit -d". A quarter is deducted, because that limit
// also counts address space that the Go runtime has never used or has already released.
func dataLimit() (uint64, error) {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_DATA, &limit)
	return limit.Cur / 4 * 3, os.NewSyscallError("getrlimit", err)
}
