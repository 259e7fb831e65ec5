package testutil

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// Tests of hung or full disks use a real file system on a loop-mounted image. Mounting requires
// root. Without root the test is skipped, or fails if BELFRY_REQUIRE contains "root".

// MountDisk creates and mounts a file system of the given size in MiB. It is unmounted when the
// test ends.
func MountDisk(t *testing.T, mib int64) (dir string) {
	t.Helper()
	if os.Geteuid() != 0 {
		proctest.Missing(t, "root", "mounting requires root")
	}
	for _, tool := range []string{"mkfs.ext4", "mount", "umount", "fsfreeze"} {
		if _, err := exec.LookPath(tool); err != nil {
			proctest.Missing(t, "root", err.Error())
		}
	}
	base := t.TempDir()
	image, dir := filepath.Join(base, "image"), filepath.Join(base, "mount")
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, mib<<20); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Run("mkfs.ext4", "-q", "-F", "-m", "0", image); err != nil {
		t.Fatal(err)
	}
	if err := Run("mount", "-o", "loop", image, dir); err != nil {
		proctest.Missing(t, "root", err.Error())
	}
	t.Cleanup(func() {
		if err := Run("umount", dir); err != nil {
			t.Error(err)
			_ = Run("umount", "-l", dir)
		}
	})
	return dir
}

// Freeze freezes the file system, so that writers block in the kernel and cannot be killed. The
// returned function thaws it. Thawing also happens automatically before the file system is
// unmounted.
func Freeze(t *testing.T, dir string) (thaw func()) {
	t.Helper()
	if err := Run("fsfreeze", "-f", dir); err != nil {
		proctest.Missing(t, "root", err.Error())
	}
	thaw = sync.OnceFunc(func() {
		if err := Run("fsfreeze", "-u", dir); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(thaw)
	return thaw
}

// Run runs a command. If the command fails, the error includes its output.
func Run(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}
