package proctest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
)

// Baseline is the commit of the latest release, with which the compatibility checks compare the current
// version.
const Baseline = "2c3bd8318428387403b6bd07989f7bfa72dcf2b9" // 0.6.0

// ReleasedSource returns a directory with the source of a commit from this checkout's history.
// Without that history the test is skipped, or fails if BELFRY_REQUIRE names history.
func ReleasedSource(t testing.TB, commit string) string {
	t.Helper()
	SkipIfShort(t, "builds a release")
	root, err := ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		Missing(t, "history", fmt.Sprintf("the released commit %.7s is not in the history: %v %s", commit, err, out))
	}
	dir, err := MakeOnce("released-"+commit[:7], "source", func(path string) error {
		if err := os.Mkdir(path, 0o700); err != nil {
			return err
		}
		out, err := exec.Command("sh", "-c", `git -C "$1" archive "$2" | tar -x -C "$3"`, "sh", root, commit, path).CombinedOutput()
		if err != nil {
			return fmt.Errorf("extract commit %.7s: %w\n%s", commit, err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// BuildReleased returns the path of a commit's belfry binary, which is built once per machine. It
// uses the same build settings as [BuildBelfry], so that both share compiled dependencies.
func BuildReleased(t testing.TB, commit string) string {
	t.Helper()
	src := ReleasedSource(t, commit)
	path, err := MakeOnce("released-"+commit[:7], "belfry-"+runtime.Version(), func(path string) error {
		cmd := exec.Command("go", "build", "-o", path, "./cli/belfry")
		cmd.Dir = src
		cmd.Env = append(os.Environ(), "GOWORK=off")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", filepath.Join(src, "cli", "belfry"), err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return path
}
