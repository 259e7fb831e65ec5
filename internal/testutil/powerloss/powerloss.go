// Package powerloss provides a test disk that discards unsynced writes.
//
// The code under test uses ordinary files, so libraries such as bbolt run unchanged. The disk
// intercepts its fsync and fdatasync calls and keeps only what POSIX promises: syncing a file saves
// its content, and syncing a directory saves its entries. That is stricter than ext4, where one sync
// also commits unrelated changes. The disk does not simulate torn or reordered writes.
//
// The package needs Linux, but no privileges. On other systems, it skips the test.
package powerloss

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// A Disk is a directory that loses its unsynced changes in a simulated power loss.
type Disk struct {
	Dir string // initially empty

	t     *testing.T
	root  *inode
	known []*inode
}

// An inode is the durable state of a file or a directory.
type inode struct {
	info    fs.FileInfo
	content []byte            // of a file
	entries map[string]*inode // of a directory
}

// New returns an empty disk.
func New(t *testing.T) *Disk {
	t.Helper()
	d := &Disk{Dir: t.TempDir(), t: t}
	root, err := d.inodeAt(d.Dir)
	if err != nil {
		t.Fatal(err)
	}
	d.root = root
	return d
}

// Run calls work, and fails the test if work returns an error. It returns a copy of Dir for each
// state that a power loss during work could leave, in order. The last copy holds what survives a
// power loss after work has returned.
//
// Only the syncs of work's own goroutine count. That is not the test's goroutine, so work must not
// call t.Fatal.
func (d *Disk) Run(work func() error) (states []string) {
	d.t.Helper()
	states = append(states, d.survivors())
	err := interceptSyncs(d.t, work, func(path string) {
		if err := d.save(path); err != nil {
			d.t.Fatal(err)
		}
		states = append(states, d.survivors())
	})
	if err != nil {
		d.t.Fatal(err)
	}
	return states
}

// survivors writes the durable state to a new directory, and returns that directory.
func (d *Disk) survivors() string {
	dir := d.t.TempDir()
	if err := d.root.writeTo(dir); err != nil {
		d.t.Fatal(err)
	}
	return dir
}

// save makes the current state of a file or a directory durable.
func (d *Disk) save(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("save: %w", err)
	}
	if info.IsDir() && d.isAbove(info) {
		return nil
	}
	node, err := d.inodeAt(path)
	if err != nil {
		return err
	}
	if info.IsDir() {
		node.entries, err = d.readEntries(path)
		return err
	}
	if node.content, err = os.ReadFile(path); err != nil {
		return fmt.Errorf("save: %w", err)
	}
	return nil
}

// isAbove reports whether a directory is an ancestor of Dir, and thus not part of the disk.
func (d *Disk) isAbove(dir fs.FileInfo) bool {
	path, _ := filepath.EvalSymlinks(d.Dir) // New has opened the directory
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		if info, err := os.Stat(path); err == nil && os.SameFile(info, dir) {
			return true
		}
	}
	return false
}

func (d *Disk) readEntries(dir string) (map[string]*inode, error) {
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("save: %w", err)
	}
	entries := map[string]*inode{}
	for _, e := range list {
		if entries[e.Name()], err = d.inodeAt(filepath.Join(dir, e.Name())); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// inodeAt returns the durable state of the file or directory at path, which is empty at first.
func (d *Disk) inodeAt(path string) (*inode, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("identify a file: %w", err)
	}
	d.t.Cleanup(func() { _ = f.Close() }) // while the file is open, its inode number is not reused
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("identify a file: %w", err)
	}
	for _, node := range d.known {
		if os.SameFile(node.info, info) {
			return node, nil
		}
	}
	node := &inode{info: info}
	d.known = append(d.known, node)
	return node, nil
}

func (n *inode) writeTo(path string) error {
	if !n.info.IsDir() {
		return os.WriteFile(path, n.content, 0o600)
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for name, child := range n.entries {
		if err := child.writeTo(filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return nil
}
