package cmdutil

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/belfry-io/belfry/internal/base/fsync"
)

// SaveFile atomically replaces the named file with the data from write. The new file survives a
// power loss and is readable only by its owner.
func SaveFile(name string, write func(io.Writer) error) (size int64, err error) {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return 0, Usagef("%s is not a regular file; give a file name, or use \"-\" for standard output", name)
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-*")
	if err != nil {
		return 0, fmt.Errorf("cannot create a temporary file for %s: %w", name, err)
	}
	renamed := false
	defer func() {
		if !renamed {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	buffer := bufio.NewWriterSize(f, 64<<10)
	err = write(buffer)
	if err == nil {
		err = buffer.Flush()
	}
	if err == nil {
		err = f.Sync()
	}
	info, statErr := f.Stat()
	if err = errors.Join(err, statErr, f.Close()); err != nil {
		return 0, fmt.Errorf("save %s: %w", name, err)
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return 0, fmt.Errorf("save: %w", err)
	}
	renamed = true
	if err := fsync.DirIfPossible(filepath.Dir(name)); err != nil {
		return 0, fmt.Errorf("save %s: %w", name, err)
	}
	return info.Size(), nil
}
