package compat_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/proctest"
)

// baseline returns the commit of the latest release.
func baseline() string {
	all := proctest.Releases()
	return all[len(all)-1]
}

// since reports whether commit is the release first or a later release.
func since(commit, first string) bool {
	return slices.Index(proctest.Releases(), commit) >= slices.Index(proctest.Releases(), first)
}

// A check compares the binary of a release with the binary built from the current source.
type check func(t *testing.T, released, current string)

// runChecks runs each check in a parallel subtest.
func runChecks(t *testing.T, released, current string, checks map[string]check) {
	t.Helper()
	for name, c := range checks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c(t, released, current)
		})
	}
}

// buildAgainst builds a one-file program with the packages of a release, once per machine.
func buildAgainst(t *testing.T, commit, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	source := proctest.ReleasedSource(t, commit)
	name := fmt.Sprintf("program-%.6x-%s", sha256.Sum256(text), runtime.Version())
	bin, err := proctest.MakeOnce("released-"+commit[:7], name, func(path string) error {
		program, err := filepath.Abs(file)
		if err != nil {
			return err
		}
		cmd := exec.Command("go", "build", "-C", source, "-o", path, program)
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", file, err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return bin
}
