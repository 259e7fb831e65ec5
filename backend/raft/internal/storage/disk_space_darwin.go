package storage

import "syscall"

// blockUnit returns the unit of the block counts. macOS has no f_frsize, and reports the preferred
// size of a transfer in f_iosize.
func blockUnit(fs *syscall.Statfs_t) int64 { return int64(fs.Bsize) }
