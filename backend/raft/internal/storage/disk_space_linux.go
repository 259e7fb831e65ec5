package storage

import "syscall"

// blockUnit returns the unit of the block counts. On Linux, f_bsize is only the preferred size of a
// transfer, which virtiofs and other shared folders set much higher.
func blockUnit(fs *syscall.Statfs_t) int64 {
	return int64(fs.Frsize) //nolint:unconvert // the type differs between architectures
}
