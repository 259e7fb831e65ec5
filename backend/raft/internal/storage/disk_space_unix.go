//go:build darwin || linux

package storage

import (
	"os"
	"syscall"
)

// statDiskSpace returns the size of the file system that holds dir and the space available to this
// user. Both are 0 on error.
func statDiskSpace(dir string) (size, free int64) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return 0, 0
	}
	return spaceOf(&fs)
}

// spaceOf converts the block counts of a file system to bytes.
func spaceOf(fs *syscall.Statfs_t) (size, free int64) {
	unit := blockUnit(fs)
	return int64(fs.Blocks) * unit, int64(fs.Bavail) * unit
}

// allocatedBytes returns the space that a file takes, which is less than its size if it is sparse.
func allocatedBytes(info os.FileInfo) int64 {
	const blockSize = 512 // the unit of Blocks on every file system
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Blocks * blockSize
	}
	return info.Size()
}
