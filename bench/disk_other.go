//go:build !linux

package bench

import "os"

// syncData syncs all of f, because this platform may lack fdatasync.
func syncData(f *os.File) error {
	return f.Sync()
}
