package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/internal/base/fsync"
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
		return err
	}
	temp := name + tempMark + rand.Text()[:8]
	f, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640) // the pod's group may read the archive
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(temp, name)
	}
	if err != nil {
		_ = os.Remove(temp) // on failure, expiry removes the file
	}
	return err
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

func (d directory) get(ctx context.Context, key string, part span) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if part.size == 0 {
		data, err := os.ReadFile(d.path(key))
		return data, wrapFile(err)
	}
	f, err := os.Open(d.path(key))
	if err != nil {
		return nil, wrapFile(err)
	}
	data, err := io.ReadAll(io.NewSectionReader(f, part.offset, part.size))
	return data, wrapFile(errors.Join(err, f.Close()))
}

func (d directory) remove(_ context.Context, keys []string) error {
	for _, key := range keys {
		if err := os.Remove(d.path(key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return wrapFile(err)
		}
		for folder := path.Dir(key); strings.Contains(folder, "/") && os.Remove(d.path(folder)) == nil; {
			folder = path.Dir(folder) // the folder was empty, so its parent may be too
		}
	}
	return nil
}

func (directory) purge(context.Context, string, func(string) bool) error { return nil }

// blockSize returns the block size of the common file systems.
func (directory) blockSize() int64 { return 4096 }

func (d directory) walk(ctx context.Context, folder string) iter.Seq2[object, error] {
	return func(yield func(object, error) bool) {
		err := d.visit(ctx, folder, func(o object) bool { return yield(o, nil) })
		if err != nil && !errors.Is(err, fs.SkipAll) {
			yield(object{}, wrapFile(err))
		}
	}
}

// visit passes the objects below a folder to yield. It returns [fs.SkipAll] if yield returns false.
func (d directory) visit(ctx context.Context, folder string, yield func(object) bool) error {
	entries, err := d.readFolder(folder)
	for i := 0; i < len(entries) && err == nil; i++ {
		o := object{key: folder + "/" + entries[i].Name()}
		if entries[i].IsDir() {
			err = d.visit(ctx, o.key, yield)
			continue
		}
		info, statErr := entries[i].Info()
		switch {
		case errors.Is(statErr, fs.ErrNotExist): // a reader must notice that compaction has replaced the object
		case statErr != nil:
			return statErr
		case !info.Mode().IsRegular():
			continue
		default:
			o.size = info.Size()
			o.modified = info.ModTime()
		}
		if !yield(o) {
			return fs.SkipAll
		}
		err = ctx.Err()
	}
	return err
}

// readFolder returns the sorted entries of a folder, and none if the folder is missing.
//
// Reading a large folder is not atomic, so one reading can miss both an object that compaction
// deletes and its replacement. The replacement is written first, so a second reading finds it.
func (d directory) readFolder(folder string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(d.path(folder))
	if err == nil && !strings.HasPrefix(folder, logsFolder) { // logs are not compacted
		var again []fs.DirEntry
		again, err = os.ReadDir(d.path(folder))
		entries = append(entries, again...)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return slices.CompactFunc(entries, func(a, b fs.DirEntry) bool { return a.Name() == b.Name() }), nil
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

// identity returns a random text that is stored in the directory, and is therefore the same on all
// hosts that share it.
func (d directory) identity() (string, error) {
	name := d.path(markerFolder + "/directory")
	data, err := os.ReadFile(name)
	if !errors.Is(err, fs.ErrNotExist) {
		return string(data), wrapFile(err)
	}
	candidate := name + "-" + rand.Text()[:8]
	if err := writeFile(candidate, []byte(rand.Text())); err != nil {
		return "", wrapFile(err)
	}
	// A link fails if another pod was faster. Some file systems have no links.
	if err := os.Link(candidate, name); err != nil && !errors.Is(err, fs.ErrExist) {
		_ = os.Rename(candidate, name) // the next read reports a failure
	}
	_ = os.Remove(candidate) // a leftover is harmless
	data, err = os.ReadFile(name)
	return string(data), wrapFile(err)
}

func (d directory) exists() bool {
	_, err := os.Stat(string(d))
	return !errors.Is(err, fs.ErrNotExist)
}
