package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/belfry-io/belfry/internal/fsync"
)

// A directory is an objectStore that keeps each object in a file below an absolute path.
type directory string

// tempMark separates an object's name from the random suffix of its temporary file.
const tempMark = ".tmp-"

func (d directory) path(key string) string { return filepath.Join(string(d), filepath.FromSlash(key)) }

func (d directory) put(ctx context.Context, key string, data []byte) (err error) {
	for range 3 { // expiry may remove the empty folder before the file is created
		if err := ctx.Err(); err != nil {
			return err
		}
		if err = writeFile(d.path(key), data); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if err != nil || strings.HasPrefix(key, logsFolder+"/") { // a power failure may cost a log its last seconds
		return wrapFile(err)
	}
	for folder := key; folder != "." && err == nil; {
		folder = path.Dir(folder)
		err = fsync.Dir(d.path(folder))
	}
	return wrapFile(err)
}

func writeFile(name string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o750); err != nil {
		return err //nolint:wrapcheck // put wraps the error
	}
	temp := name + tempMark + rand.Text()[:8]
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640) //nolint:gosec // the pod's group may read the archive
	if err != nil {
		return err //nolint:wrapcheck // put wraps the error
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(temp, name)
	}
	if err != nil {
		_ = os.Remove(temp) // on failure, expiry removes the file
	}
	return err //nolint:wrapcheck // put wraps the error
}

func wrapFile(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("cannot access the archive: %w; use an account that has access to that directory", err)
	}
	return fmt.Errorf("cannot access the archive: %w", err)
}

func (d directory) get(ctx context.Context, key string) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	data, err := os.ReadFile(d.path(key))
	return data, wrapFile(err)
}

func (d directory) remove(_ context.Context, key string) error {
	if err := os.Remove(d.path(key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return wrapFile(err)
	}
	for folder := path.Dir(key); strings.Contains(folder, "/") && os.Remove(d.path(folder)) == nil; {
		folder = path.Dir(folder) // the folder was empty, so its parent may be too
	}
	return nil
}

func (d directory) walk(ctx context.Context, folder string) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		err := fs.WalkDir(os.DirFS(string(d)), folder, func(key string, e fs.DirEntry, err error) error {
			var info fs.FileInfo
			if err == nil && e.Type().IsRegular() {
				info, err = e.Info()
			}
			switch {
			case err != nil && !errors.Is(err, fs.ErrNotExist):
				return fmt.Errorf("%s: %w", d, err)
			case info != nil && !yield(object{key, info.Size(), info.ModTime()}, nil):
				return fs.SkipAll
			}
			return ctx.Err()
		})
		if err != nil {
			yield(object{}, wrapFile(err))
		}
	}
}

func (d directory) folders(_ context.Context, folder string) ([]string, error) {
	entries, err := os.ReadDir(d.path(folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, wrapFile(err)
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
