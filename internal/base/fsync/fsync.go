// Package fsync makes files and directory entries survive a power loss.
//
// Syncing a file saves only its content. A file that was created or renamed also needs a sync of its
// directory, and a new directory needs a sync of its parent.
package fsync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// File flushes a file to disk, including data that was written through other handles.
func File(name string) error { return flush(name, os.O_WRONLY) }

// Dir flushes the entries of a directory to disk. It does nothing on Windows, which cannot sync a
// directory.
func Dir(name string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	return flush(name, os.O_RDONLY)
}

// DirIfPossible is like [Dir], for a directory that belfry does not own. It does nothing without read
// permission, or on a file system that cannot sync the directory.
func DirIfPossible(name string) error {
	err := Dir(name)
	for _, impossible := range []error{fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS} {
		if errors.Is(err, impossible) {
			return nil
		}
	}
	return err
}

// Parents flushes every directory above the absolute path name, any of which may be new.
func Parents(name string) error {
	name, err := filepath.EvalSymlinks(name)
	if err != nil {
		return fmt.Errorf("cannot flush to disk: %w", err)
	}
	for name != filepath.Dir(name) {
		name = filepath.Dir(name)
		if err := DirIfPossible(name); err != nil {
			return err
		}
	}
	return nil
}

func flush(name string, flag int) error {
	f, err := os.OpenFile(name, flag, 0)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot flush to disk: %w", err)
	}
	return nil
}
