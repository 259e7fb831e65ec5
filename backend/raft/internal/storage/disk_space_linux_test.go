package storage

import (
	"syscall"
	"testing"
)

func TestSpaceIgnoresTheTransferSize(t *testing.T) {
	t.Parallel()
	virtiofs := syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 65536, Bfree: 49152, Bavail: 32768}
	if size, free := spaceOf(&virtiofs); size != 256<<20 || free != 128<<20 {
		t.Errorf("the size is %d MiB with %d MiB free, want 256 and 128", size>>20, free>>20)
	}
}
