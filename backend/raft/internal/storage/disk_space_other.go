//go:build !(darwin || linux)

package storage

import "io/fs"

// statDiskSpace returns zeros, because disk space is not measured on this platform.
func statDiskSpace(string) (size, free int64) { return 0, 0 }

func allocatedBytes(info fs.FileInfo) int64 { return info.Size() }
