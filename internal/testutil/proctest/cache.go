package proctest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// MakeOnce returns the path of name in dir, a subdirectory of belfry's directory in the user's
// cache. If name does not exist, MakeOnce calls build to create it at a temporary path and then
// renames it. A file lock ensures that only one test process builds it.
func MakeOnce(dir, name string, build func(path string) error) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir = filepath.Join(cache, "belfry", dir)
	lock, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer lock.Close() //nolint:errcheck // the file is empty
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return path, err
	}
	if err := os.RemoveAll(path + ".new"); err != nil {
		return "", err
	}
	if err := build(path + ".new"); err != nil {
		return "", err
	}
	return path, os.Rename(path+".new", path)
}

// lockDir creates dir if necessary, and locks it against other test processes until the returned file
// is closed.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", lock.Name(), err), lock.Close())
	}
	return lock, nil
}

// ModuleRoot returns the root directory of the belfry module.
func ModuleRoot() (string, error) {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/belfry-io/belfry").Output()
	if err != nil {
		return "", fmt.Errorf("find the module of belfry: %w", err)
	}
	return strings.TrimSpace(string(root)), nil
}
