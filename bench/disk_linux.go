package bench

import (
	"os"
	"syscall"
)

// syncData syncs f as the stores do.
func syncData(f *os.File) error {
	return os.NewSyscallError("fdatasync", syscall.Fdatasync(int(f.Fd())))
}
