package bench

import (
	"errors"
	"fmt"
	"os"
	"time"
)

const (
	syncSamples = 50
	syncBytes   = 4096
)

// measureDiskSync returns the median time to append a block to a file and sync it. The file is in
// the temporary directory, like the data of the servers and Raft members that the benchmark starts.
func measureDiskSync() (time.Duration, error) {
	f, err := os.CreateTemp("", "belfry-bench-sync-")
	if err != nil {
		return 0, fmt.Errorf("measure the disk's sync time: %w", err)
	}
	block := make([]byte, syncBytes)
	took, err := medianTime(syncSamples, func() error {
		_, err := f.Write(block)
		return errors.Join(err, syncData(f))
	})
	if err := errors.Join(err, f.Close(), os.Remove(f.Name())); err != nil {
		return 0, fmt.Errorf("measure the disk's sync time: %w", err)
	}
	return took, nil
}
