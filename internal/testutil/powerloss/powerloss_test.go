package powerloss

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func TestOnlySyncedChangesSurvive(t *testing.T) {
	const missing = "(missing)"
	d := New(t)
	name, temp := filepath.Join(d.Dir, "file"), filepath.Join(d.Dir, "temp")
	for _, step := range []struct {
		name string
		do   func() error
		want string
	}{
		{"create", func() error { return os.WriteFile(name, []byte("one"), 0o600) }, missing},
		{"sync the directory", func() error { return syncPath(d.Dir) }, ""},
		{"sync the file", func() error { return syncPath(name) }, "one"},
		{"overwrite", func() error { return os.WriteFile(name, []byte("two"), 0o600) }, "one"},
		{"create a replacement", func() error { return os.WriteFile(temp, []byte("three"), 0o600) }, "one"},
		{"sync the replacement", func() error { return syncPath(temp) }, "one"},
		{"rename", func() error { return os.Rename(temp, name) }, "one"},
		{"sync the new name", func() error { return syncPath(d.Dir) }, "three"},
		{"remove", func() error { return os.Remove(name) }, "three"},
		{"sync the removal", func() error { return syncPath(d.Dir) }, missing},
	} {
		states := d.Run(step.do)
		got, err := os.ReadFile(filepath.Join(states[len(states)-1], "file"))
		if err != nil {
			got = []byte(missing)
		}
		if string(got) != step.want {
			t.Errorf("after the step %q, the file is %q, want %q", step.name, got, step.want)
		}
	}
}
